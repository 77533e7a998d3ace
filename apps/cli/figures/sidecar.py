#!/usr/bin/env python3
"""What a sidecar costs: the CPU of all processes for one command, and the time of one command alone.

Usage: .ci/sidecar-figures BINARY

There are three nodes, so each owns every key. Rounds alternate, and the median is shown.
"""
import statistics
import subprocess
import sys
import time

from cluster import free_ports
from servers import measured, nodes_of, resident_bytes, running, until

ROUNDS, IDLE_S = 3, 10
LOADS = {"SET": "SET key:__rand_int__ value", "GET": "GET key:__rand_int__"}


def run(port, words, clients, commands):
    line = f"redis-benchmark -q -c {clients} -r 1000 -n {commands} -p {port} {words}"
    subprocess.run(line.split(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    return commands


def main(binary):
    with nodes_of(binary, 3) as nodes:
        plain, cached, *http = free_ports(4)
        sidecar = f"{binary} sidecar --cluster ci --member 127.0.0.1:{nodes[0].peers} --resp"
        lines = [f"{sidecar} {plain} --http {http[0]}", f"{sidecar} {cached} --http {http[1]} --cache 1s"]
        with running([line.split() for line in lines]) as sidecars:
            for port in plain, cached:
                until(port, b"SET ready yes\r\n", b"+OK")
            everyone = [node.process for node in nodes] + sidecars
            ways = {"a node": nodes[0].resp, "a sidecar": plain, "with --cache 1s": cached}
            for load, words in LOADS.items():
                results = {way: [] for way in ways}
                for way in list(ways) * ROUNDS:
                    alone, _ = measured([], lambda: run(ways[way], words, 1, 3_000))
                    results[way].append((1e6 / alone, *measured(everyone, lambda: run(ways[way], words, 48, 30_000))))
                for way, rounds in results.items():
                    alone, rate, cpu = map(statistics.median, zip(*rounds))
                    print(f"{load} {way:16} alone {alone:5.0f} us; 48 clients {rate:7.0f} /s, {cpu:5.1f} us of CPU", flush=True)
            _, idle = measured(sidecars[:1], lambda: time.sleep(IDLE_S) or IDLE_S)
            print(f"an idle sidecar: {idle / 1e4:.1f} % of a core, {resident_bytes(sidecars[0]) >> 20} MiB")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
