#!/usr/bin/env python3
"""What a message costs: PUBLISH on one node and between two of three, against redis-server. And what a history costs.

Usage: .ci/pubsub-figures BINARY

All CPU is that of the servers together, for one delivery or one write. Rounds alternate, and the median is shown.
"""
import pathlib
import statistics
import subprocess
import sys
import tempfile

from cluster import ROOT
from servers import measured, nodes_of, redis as redis_server

ROUNDS = 5
# Topics, subscribers of each, the pipeline, and the bytes of a message.
LOADS = {
    "one subscriber": (16, 1, 1, 100),
    "one subscriber, pipeline 64": (16, 1, 64, 100),
    "20 subscribers": (8, 20, 1, 100),
    "20 subscribers, pipeline 64": (8, 20, 64, 100),
    "10 KB, pipeline 8": (8, 1, 8, 10_000),
}


def measure(processes, command, read):
    """Operations a second, CPU for each, and the 99th percentile of the latency."""
    said = []

    def work():
        said.extend(map(float, read(subprocess.check_output(list(map(str, command)), text=True))))
        return said[0]

    _, cpu = measured(processes, work)
    return said[1], cpu, said[2]


def compare(load, ways):
    results = {way: [] for way in ways}
    for way in list(ways) * ROUNDS:
        results[way].append(ways[way]())
    medians = {way: list(map(statistics.median, zip(*rounds))) for way, rounds in results.items()}
    first = next(iter(medians.values()))
    for way, (rate, cpu, p99) in medians.items():
        ratios = f"rate {rate / first[0]:.2f} x, p99 {p99 / first[2]:.2f} x"
        print(f"{load:28} {way:22} {rate:9.0f} /s {cpu:6.2f} us of CPU, p99 {p99:5.2f} ms; {ratios}", flush=True)


def main(binary, folder):
    load = pathlib.Path(folder) / "load"
    subprocess.run(["rustc", "-O", "--edition", "2024", "-o", load, ROOT / "apps/pubsub/examples/load.rs"], check=True)
    with nodes_of(binary, 1) as single, nodes_of(binary, 3) as three, redis_server() as (redis, (port,)):
        servers = {
            "redis-server": (redis, port, port),
            "one node": ([single[0].process], single[0].resp, single[0].resp),
            "from node to node": ([it.process for it in three], three[0].resp, three[1].resp),
        }
        for name, numbers in LOADS.items():
            way = lambda processes, *ports: lambda: measure(processes, [load, *ports, *numbers, 2], str.split)
            compare(name, {server: way(*it) for server, it in servers.items()})

        def writes(history, watches):
            address = f"127.0.0.1:{three[0].http}"
            order = [binary, "namespace", "set", "default", "--history", history, "--address", address]
            subprocess.run(order, check=True, capture_output=True)
            watch = ["curl", "-sNo", "/dev/null", f"127.0.0.1:{three[1].http}/v1/pubsub/watch/default?prefix"]
            watchers = [subprocess.Popen(watch) for _ in range(watches)]
            command = f"redis-benchmark --csv -p {three[0].resp} -n 30000 -r 10000 -d 100 -P 16 -t set".split()
            read = lambda text: [30_000, *text.splitlines()[-1].replace('"', "").split(",")[1:7:5]]
            try:
                return measure(servers["from node to node"][0], command, read)
            finally:
                for watcher in watchers:
                    watcher.terminate()
                    watcher.wait()

        ways = {"no history": ("none", 0), "a history": ("10s", 0), "a watch of all keys": ("10s", 1)}
        compare("SET, pipeline 16", {name: lambda it=it: writes(*it) for name, it in ways.items()})


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        main(sys.argv[1], folder)
