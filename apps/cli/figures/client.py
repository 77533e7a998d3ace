#!/usr/bin/env python3
"""The CPU time of one command: by the Rust client, and by redis-py through one node.

Usage: .ci/client-figures BINARY EXAMPLE

EXAMPLE is the program of examples/client.rs. Both clients write and read one key after the other, in a cluster of six nodes.
Rounds alternate, and the median is shown. It needs redis-py.
"""
import resource
import statistics
import subprocess
import sys

from servers import cpu_s, nodes_of

ROUNDS, KEYS = 5, 8_000
REDIS_PY = """
import sys, redis
store = redis.Redis(port=int(sys.argv[1]))
for number in range(int(sys.argv[2])):
    store.set(f"key:{number}", "value")
    assert store.get(f"key:{number}") == b"value"
"""


def main(binary, example):
    with nodes_of(binary, 6) as nodes:

        def spent_s(command, keys):
            """By the nodes, and by the client."""
            now = lambda: (cpu_s(node.process for node in nodes), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))
            before = now()
            subprocess.run([*command, str(keys)], check=True, stdout=subprocess.DEVNULL)
            return [after - first for first, after in zip(before, now())]

        ways = {
            "redis-py": [sys.executable, "-c", REDIS_PY, str(nodes[0].resp)],
            "Rust": [example, "ci", f"127.0.0.1:{nodes[0].peers}"],
        }
        rounds = {way: [] for way in ways}
        for way in list(ways) * ROUNDS:
            pairs = zip(spent_s(ways[way], KEYS), spent_s(ways[way], 0))
            rounds[way].append([(whole - start) * 1e6 / (2 * KEYS) for whole, start in pairs])
        for way, results in rounds.items():
            cluster, client = map(statistics.median, zip(*results))
            print(f"{way:8}  nodes {cluster:4.0f} us, client {client:4.0f} us, together {cluster + client:4.0f} us")


if __name__ == "__main__":
    main(*sys.argv[1:3] if len(sys.argv) == 3 else sys.exit(__doc__))
