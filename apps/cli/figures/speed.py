"""Measures peer-ring beside redis-server and etcd, and prints the tables of docs/benchmarks.md. It needs Linux,
redis-server and redis-benchmark; the part `durable` also needs etcd. The part `cpu` includes valkey-server if that is
installed. All parts take about nine minutes."""

import argparse
import contextlib
import os
import pathlib
import resource
import shutil
import statistics
import sys
import time
from collections.abc import Iterator
from functools import partial

import loads
import plot
from cluster import Client
from measure import Figures, alternate, cpu_s, resident_bytes
from servers import Name, Servers, Starts, all_of, consistency, etcd, nodes_of, peer_ring, redis

# The command, the pipeline, the size of a value, and how many commands make a round.
LOADS = {
    "SET": ("set", 1, 100, 20_000),
    "GET": ("get", 1, 100, 20_000),
    "SET, pipeline 16": ("set", 16, 100, 100_000),
    "GET, pipeline 16": ("get", 16, 100, 100_000),
    "SET of 10 KB": ("set", 1, 10_000, 10_000),
}
# With --check: the most CPU that the binary may take, in multiples of redis-server's, by the number of nodes.
# Each is about 2.5 times what it takes.
RATIOS_MAX: dict[int, dict[str, float]] = {
    1: {"SET": 3.5, "GET": 3.5, "SET, pipeline 16": 4.5, "GET, pipeline 16": 4.5},
    3: {"SET": 6, "SET, pipeline 16": 8.5, "SET of 10 KB": 5},
}


def table(title: str, *columns: str) -> None:
    print(f"\n{title}\n")
    row(*columns)
    print("|---|" + "--:|" * (len(columns) - 1))


def row(*cells: object) -> None:
    print("| " + " | ".join(map(str, cells)) + " |", flush=True)


def figure(number: float) -> str:
    """Three digits: no more of them are the same in the next run."""
    return f"{float(f'{number:.3g}'):,.{0 if number >= 100 else 1}f}"


@contextlib.contextmanager
def filled(starts: Starts[Name], count: int = 2 * loads.KEYS) -> Iterator[dict[Name, Servers]]:
    """Servers that have most keys, so that reads find them and writes replace them."""
    with all_of(starts) as all:
        for servers in all.values():
            loads.commands(servers, "set", count, pipeline=16)
        yield all


def compare(all: dict[Name, Servers], load: str, rounds: int, share: int = 1) -> list[Figures]:
    command, pipeline, size, count = LOADS[load]
    ways = {name: partial(loads.commands, it, command, count // share, pipeline, size) for name, it in all.items()}
    return list(alternate(rounds, ways).values())


def name_of(count: int) -> str:
    return "one node" if count == 1 else f"{count} nodes"


def one_three_and_redis(binary: str) -> Starts[str]:
    return {name_of(count): peer_ring(binary, count) for count in (1, 3)} | {"one redis-server": redis()}


def cpu(options: argparse.Namespace) -> None:
    others = ["redis-server", *filter(shutil.which, ["valkey-server"])]
    columns = (column for it in others for column in (f"{it}: µs", "CPU ×"))
    table("CPU time a command", "load", "µs", "a second", *columns, "`quorum`: µs", "agreed ×")
    bars = []
    for count in 1, 3:
        start = partial(peer_ring, options.binary, count, threads=None)
        starts = {"agreed": start()} | {it: redis(count - 1, program=it) for it in others}
        with filled(starts | {"quorum": start(**consistency("quorum"))}) as all:
            for load in LOADS:
                (rate, ours), *rest = compare(all, load, options.rounds)
                bars.append((f"{name_of(count)}: {load}", ours, rest[0][1]))
                cells = (cell for _, theirs in rest for cell in (figure(theirs), f"{ours / theirs:.2f}"))
                row(bars[-1][0], figure(ours), figure(rate), *cells)
    if options.plot:
        options.plot.write_text(plot.svg(bars))


def durable(options: argparse.Namespace) -> None:
    table("SET with fsync", "SET at", "clients", "a second", "µs", "etcd: a second", "µs", "×", "one redis-server: a second", "×")
    theirs = redis(options=["--appendonly", "yes", "--appendfsync", "always"])
    ours = {name_of(count): peer_ring(options.binary, count, data={"durability": "always"}) for count in (1, 3)}
    with filled({"redis": theirs} | ours, count=16_000) as all:
        for name in ours:
            with etcd(count=len(all[name].ports)) as members:
                for clients, count in (1, 1_000), (64, 20_000):
                    ways = {it: partial(loads.commands, all[it], "set", count, clients=clients) for it in (name, "redis")}
                    ways["etcd"] = partial(loads.etcd_puts, members, count // 4, clients)
                    (rate, each), (of_redis, _), (of_etcd, etcd_each) = alternate(options.rounds, ways).values()
                    figures = map(figure, (rate, each, of_etcd, etcd_each))
                    row(name, clients, *figures, f"{rate / of_etcd:.1f}", figure(of_redis), f"{rate / of_redis:.2f}")


def idle(options: argparse.Namespace) -> None:
    table("At rest, after 1,000 writes", "each process of", "MB", "of them not the binary's", "% of a core")
    starts = {
        "one node": peer_ring(options.binary, 1),
        "one node with a directory": peer_ring(options.binary, 1, data={}),
        "3 nodes with directories": peer_ring(options.binary, 3, data={}),
        "one redis-server": redis(),
    }
    with peer_ring(options.binary, 1) as empty, filled(starts, count=1_000) as others:
        all = {"one node, without the writes": empty} | others
        time.sleep(10)
        since = {name: cpu_s(it.processes) for name, it in all.items()}
        time.sleep(20)
        for name, (processes, _) in all.items():
            sizes = (max(resident_bytes(it, kind) for it in processes) / 1e6 for kind in ("VmRSS", "RssAnon"))
            row(name, *map(figure, sizes), f"{(cpu_s(processes) - since[name]) / 20 / len(processes) * 100:.2f}")
    with nodes_of(options.binary, 1) as nodes:
        client, count, before = Client(nodes, 0), 1_000_000, resident_bytes(nodes[0].process)
        for first in range(0, count, 500):
            # This factor scatters the keys, since keys in order take less.
            keys = (f"key:{at * 7_919_003 % count:012}" for at in range(first, first + 500))
            if set(client.ask_all([("SET", key, "v" * 16) for key in keys])) != {"+OK"}:
                raise SystemExit("a SET failed")
        time.sleep(4)
        each = (resident_bytes(nodes[0].process) - before) / count - 32
    print(f"\nA record takes {each:.0f} bytes besides its key and its value, which have 16 each.")


def growth(options: argparse.Namespace) -> None:
    columns = "one node: a second", "µs", "3 nodes: a second", "µs", "redis-server: a second", "µs"
    table("SET, by connections", "connections", *columns)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with filled(one_three_and_redis(options.binary)) as all:
        for clients in 1, 6, 48, 384, 3_072:
            count = min(2_000 * clients, 20_000 + 10 * clients)
            ways = {name: partial(loads.commands, it, "set", count, clients=clients) for name, it in all.items()}
            row(f"{clients:,}", *(figure(it) for both in alternate(options.rounds, ways).values() for it in both))
    table("SET, by nodes and threads", "nodes × threads", "a second", "µs", "pipeline 16: a second", "µs")
    sizes = sorted({(1, 1), (1, 2), (1, min(os.cpu_count() or 1, 254)), (3, 1), (3, 2), (5, 1), (9, 1)})
    with filled({f"{count} × {threads}": peer_ring(options.binary, count, threads=threads) for count, threads in sizes}) as all:
        results = (compare(all, load, options.rounds) for load in ("SET", "SET, pipeline 16"))
        for size, alone, piped in zip(all, *results, strict=True):
            row(size, *map(figure, [*alone, *piped]))


def latency(options: argparse.Namespace) -> None:
    table("Milliseconds a SET takes", "servers", "load", "a second", "median", "p99", "p99.9")
    with filled(one_three_and_redis(options.binary)) as all:
        for name, servers in all.items():
            run = partial(loads.latencies, options.binary, servers)
            # The generator needs more CPU to keep a rate, so the most that it reaches is then lower.
            unpaced = int(run(1)["operations_per_second"])
            most = statistics.median(run(1, unpaced)["operations_per_second"] for _ in range(3))
            for percent in 50, 90:
                rate = int(most * percent / 100)
                runs = [run(2, rate)["latency"] for _ in range(options.rounds)]
                times = [statistics.median(it[field] for it in runs) for field in ("p50_us", "p99_us", "p99_9_us")]
                row(name, f"{percent} %", figure(rate), *(f"{it / 1_000:.2f}" for it in times))


def check(options: argparse.Namespace) -> Iterator[str]:
    """Returns the loads that take too much CPU."""
    table("Against redis-server", "load", "CPU ×", "at most")
    for count, limits in RATIOS_MAX.items():
        with filled({"ours": peer_ring(options.binary, count), "redis": redis(count - 1)}, count=16_000) as all:
            for load, limit in limits.items():
                (_, ours), (_, theirs) = compare(all, load, 3, share=8)
                row(f"{name_of(count)}: {load}", f"{ours / theirs:.1f}", limit)
                if ours / theirs > limit:
                    yield f"{name_of(count)}: {load}"


PARTS = {it.__name__: it for it in (cpu, durable, idle, growth, latency)}


def main(*arguments: str) -> None:
    parser = argparse.ArgumentParser(prog="apps/cli/figures/run speed", description=__doc__)
    parser.add_argument("binary", help="an optimised peer-ring")
    parser.add_argument("parts", nargs="*", default=[], metavar="part", help=f"{', '.join(PARTS)}; all by default")
    parser.add_argument("--rounds", type=int, default=5, help="a figure is the median of so many; 5 by default")
    parser.add_argument("--plot", type=pathlib.Path, metavar="FILE", help="draw the part `cpu` into this SVG file")
    parser.add_argument("--check", action="store_true", help="only check that the binary has not become much slower")
    options = parser.parse_intermixed_args(arguments)
    parts = [] if options.check else options.parts or list(PARTS)
    for unknown in set(parts) - set(PARTS):
        parser.error(f"there is no part {unknown}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    for program in [options.binary, "redis-server", "redis-benchmark", *["etcd"] * ("durable" in parts)]:
        if not shutil.which(program):
            parser.error(f"{program} is no program that can be run")
    if options.plot and ("cpu" not in parts or not options.plot.parent.is_dir()):
        parser.error("--plot needs the part cpu, and a folder that exists")
    for part in parts:
        PARTS[part](options)
    if options.check and (slow := list(check(options))):
        sys.exit(f"too much CPU: {'; '.join(slow)}")
