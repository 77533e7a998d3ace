"""Draws the CPU table as SVG."""

WIDTH, LEFT, RIGHT, TOP, ROW, BAR = 760, 250, 130, 52, 34, 12
STYLE = (
    "text{font:12px sans-serif;fill:#222}.page{fill:#fff}.ours{fill:#1f6fb2}.theirs{fill:#b0b0b0}"
    "@media(prefers-color-scheme:dark){text{fill:#ddd}.page{fill:#111}.ours{fill:#5aa9e6}.theirs{fill:#666}}"
)


def text(x: float, y: int, words: str, anchor: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}">{words}</text>'


def bar(x: int, y: int, width: float, kind: str) -> str:
    return f'<rect x="{x}" y="{y}" width="{width:.0f}" height="{BAR}" class="{kind}"/>'


def svg(rows: list[tuple[str, float, float]]) -> str:
    """Each row has a name, our microseconds and those of redis-server. Its bars are scaled to the latter."""
    unit = (WIDTH - LEFT - RIGHT) / max(1, *(ours / theirs for _, ours, theirs in rows))
    height = TOP + ROW * len(rows)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" role="img"><style>{STYLE}</style>',
        f'<rect width="{WIDTH}" height="{height}" class="page"/>',
        text(LEFT, 18, "CPU time a command, in multiples of redis-server's. Shorter is better."),
        bar(LEFT, 27, BAR, "ours") + text(LEFT + 18, 37, "peer-ring"),
        bar(LEFT + 100, 27, BAR, "theirs") + text(LEFT + 118, 37, "redis-server"),
    ]
    for at, (name, ours, theirs) in enumerate(rows):
        y, length = TOP + at * ROW, unit * ours / theirs
        parts += [
            text(LEFT - 10, y + 17, name, "end"),
            bar(LEFT, y, length, "ours") + text(LEFT + length + 6, y + 10, f"{ours:.1f} µs, {ours / theirs:.1f} ×"),
            bar(LEFT, y + BAR + 1, unit, "theirs") + text(LEFT + unit + 6, y + BAR + 11, f"{theirs:.1f} µs"),
        ]
    return "\n".join([*parts, "</svg>\n"])
