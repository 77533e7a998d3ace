"""Counts the instructions that a command takes at all nodes together. Unlike CPU time, they hardly differ between runs.

With one binary, it fails if a count is over a tenth above that of docs/benchmarks.md. With two, it compares them.
It needs valgrind, redis-benchmark and ss. The kernel's instructions are not counted."""

import hashlib
import pathlib
import re
import sys
import tempfile
from collections.abc import Iterator
from typing import NamedTuple

from cluster import ROOT, Node
from measure import output
from servers import nodes_of

ELEMENTS = 10_000
SCRIPT = "local n = redis.call('INCR', KEYS[1]) if n > tonumber(ARGV[1]) then return 0 end return n"
# redis-benchmark puts another number below ELEMENTS in each place of __rand_int__.
COMMANDS = {
    "SET": f"SET key:__rand_int__ {'v' * 100}",
    "GET": "GET key:__rand_int__",
    "INCR of one key": "INCR count",
    "HSET": "HSET hash field:__rand_int__ __rand_int__",
    "HGET": "HGET hash field:__rand_int__",
    "ZADD": "ZADD sorted __rand_int__ member:__rand_int__",
    "EVALSHA": f"EVALSHA {hashlib.sha1(SCRIPT.encode()).hexdigest()} 1 count:__rand_int__ 1000000",
}
# By the number of nodes: each command, with the depth of its pipeline.
LOADS = {
    1: [("SET", 16), ("GET", 16), ("ZADD", 16), ("EVALSHA", 16)],
    3: [("SET", 16), ("GET", 16), ("INCR of one key", 16), ("HSET", 16), ("ZADD", 16), ("SET", 1), ("HGET", 1), ("ZADD", 1)],
}
# Work that follows the clock would count for more in a slower run.
CALM = {
    "membership": {"probe_interval_ms": "10s", "suspect_after_ms": "50s", "down_after_ms": "60s"},
    "transfers": {"exchange_every_ms": 0},
    "requests": {"timeout_ms": "30s", "hedge_after_min_ms": "5s", "hedge_after_max_ms": "10s"},
}


class Cost(NamedTuple):
    instructions: float
    link_bytes: float


def fill(node: Node) -> None:
    """Writes every key and element that the loads name, so that they add none."""
    lines = [
        line
        for at in range(ELEMENTS)
        for line in (
            f"SET key:{at:012} {'v' * 100}",
            f"SET count:{at:012} 0",
            f"HSET hash field:{at:012} {at:012}",
            f"ZADD sorted {at * 7_919 % ELEMENTS} member:{at:012}",
        )
    ]
    output("redis-cli", "-p", node.resp, "--pipe", given="\r\n".join([*lines, ""]))


def link_bytes(nodes: list[Node]) -> int:
    """What all ends of the links have sent so far."""
    ends = " or ".join(f"sport = :{node.peers} or dport = :{node.peers}" for node in nodes)
    return sum(map(int, re.findall(r"\bbytes_sent:(\d+)", output("ss", "-tinH", "state", "established", f"( {ends} )"))))


def send(nodes: list[Node], command: str, depth: int, pipelines: int) -> int:
    """Sends so many pipelines to each node in turn, one at a time. Returns the number of commands."""
    for node in nodes:
        line = f"redis-benchmark -q -c 1 -p {node.resp} -r {ELEMENTS} -P {depth} -n {pipelines * depth} {COMMANDS[command]}"
        output(*line.split())
    return len(nodes) * pipelines * depth


def costs(binary: str, count: int) -> Iterator[tuple[str, Cost]]:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        wrapper = folder / "counted"
        counter = f"valgrind -q --tool=callgrind --instr-atstart=no --callgrind-out-file={folder}/out.%p"
        wrapper.write_text(f'#!/bin/sh\nexec {counter} "{pathlib.Path(binary).resolve()}" "$@"\n')
        wrapper.chmod(0o755)
        with nodes_of(str(wrapper), count, **CALM) as nodes:  # type: ignore[arg-type]

            def order(option: str) -> None:
                output("callgrind_control", option, *(node.process.pid for node in nodes))

            fill(nodes[0])
            for node in nodes:
                output("redis-cli", "-p", node.resp, "SCRIPT", "LOAD", SCRIPT)
            order("--instr=on")
            for command, depth in LOADS[count]:
                send(nodes, command, depth, 5)
                order("--zero")
                before = link_bytes(nodes)
                sent = send(nodes, command, depth, (900 if depth == 1 else 180) // count)
                after, total = link_bytes(nodes), 0
                order("--dump")
                for file in folder.glob("out.*.*"):
                    total += int(re.findall(r"^totals: (\d+)", file.read_text(errors="replace"), re.MULTILINE)[0])
                    file.unlink()
                yield (
                    f"| {count} | `{command}` | {depth} |".replace(" of one key`", "` of one key"),
                    Cost(total / sent, (after - before) / sent),
                )


def documented(load: str) -> Cost | None:
    """The row of docs/benchmarks.md that begins so."""
    row = re.search(rf"^{re.escape(load)} ([\d,]+) \| ([\d,]+) \|$", (ROOT / "docs/benchmarks.md").read_text(), re.MULTILINE)
    return Cost(*(int(it.replace(",", "")) for it in row.groups())) if row else None


def main(binary: str, other: str = "") -> None:
    too_high = []
    for count in LOADS:
        later = dict(costs(other, count)) if other else {}
        for load, cost in costs(binary, count):
            line = f"{load} {round(cost.instructions, -2):,.0f} | {round(cost.link_bytes, -1):,.0f} |"
            if other:
                line += f" {later[load].instructions / cost.instructions - 1:+.1%} |"
            elif (most := documented(load)) is None or any(
                it > max(was * 1.1, was + 20) for it, was in zip(cost, most, strict=True)
            ):
                too_high.append(line)
            print(line, flush=True)
    if too_high:
        sys.exit("\n".join(["above docs/benchmarks.md by over a tenth:", *too_high]))
