"""What a message costs: PUBLISH on one node and between two of three, against redis-server. And what a history costs.

All CPU is that of the servers together, for one delivery or one write. Rounds alternate, and the median is shown."""

import tempfile
from collections.abc import Callable, Mapping
from functools import partial

from cluster import ROOT, Node, running
from measure import Figures, alternate, benchmark_with_p99, output, spent
from servers import Servers, nodes_of, peer_ring, redis, servers_of

ROUNDS = 5
# Topics, subscribers of each, the pipeline, and the bytes of a message.
LOADS = {
    "one subscriber": (16, 1, 1, 100),
    "one subscriber, pipeline 64": (16, 1, 64, 100),
    "20 subscribers": (8, 20, 1, 100),
    "20 subscribers, pipeline 64": (8, 20, 64, 100),
    "10 KB, pipeline 8": (8, 1, 8, 10_000),
}


def deliveries(program: str, servers: Servers, *numbers: int) -> Figures:
    """From the first port to the second, if there is one."""
    said, cpu = spent(servers, program, *(servers.ports * 2)[:2], *numbers, 2)
    count, rate, p99, *_ = map(float, said.split())
    return rate, cpu / count, p99


def writes(binary: str, nodes: list[Node], history: str, watches: int) -> Figures:
    output(binary, "namespace", "set", "default", "--history", history, "--address", f"127.0.0.1:{nodes[0].http}")
    with running([["curl", "-sN", f"127.0.0.1:{nodes[1].http}/v1/pubsub/watch/default?prefix"]] * watches):
        return benchmark_with_p99(servers_of(nodes), 30_000, "-r 10000 -d 100 -P 16 -t set")


def compare(load: str, ways: Mapping[str, Callable[[], Figures]]) -> None:
    medians = alternate(ROUNDS, ways)
    first = next(iter(medians.values()))
    for way, (rate, cpu, p99) in medians.items():
        ratios = f"rate {rate / first[0]:.2f} x, p99 {p99 / first[2]:.2f} x"
        print(f"{load:28} {way:22} {rate:9.0f} /s {cpu:6.2f} us of CPU, p99 {p99:5.2f} ms; {ratios}", flush=True)


def main(binary: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        output("rustc", "-O", "--edition", "2024", "-o", f"{folder}/load", ROOT / "apps/pubsub/examples/load.rs")
        with peer_ring(binary, 1) as single, nodes_of(binary, 3) as three, redis() as theirs:
            servers = {"redis-server": theirs, "one node": single, "from node to node": servers_of(three)}
            for load, numbers in LOADS.items():
                compare(load, {name: partial(deliveries, f"{folder}/load", it, *numbers) for name, it in servers.items()})
            ways = {"no history": ("none", 0), "a history": ("10s", 0), "a watch of all keys": ("10s", 1)}
            compare("SET, pipeline 16", {name: partial(writes, binary, three, *it) for name, it in ways.items()})
