#!/usr/bin/env python3
"""What each consistency costs: the CPU of three nodes together for one command, and commands a second.

Usage: .ci/level-figures BINARY

Rounds alternate, and the median is shown. The clients are spread over the nodes.
"""
import contextlib
import statistics
import subprocess
import sys

from servers import measured, nodes_of

ROUNDS, COMMANDS = 3, 10_000
CONSISTENCIES = ["quorum", "agreed", "quorum-clock", "causal", "siblings"]
LOADS = {"SET": "SET key:__rand_int__ value", "GET": "GET key:__rand_int__"}


def run(nodes, words):
    line = "redis-benchmark -q -c 16 -r 10000 -n {} -p {} {}"
    loads = [subprocess.Popen(line.format(COMMANDS, it.resp, words).split(), stdout=subprocess.DEVNULL) for it in nodes]
    if any([load.wait() for load in loads]):
        sys.exit(f"{words}: a command failed")
    return COMMANDS * len(nodes)


def main(binary):
    with contextlib.ExitStack() as stack:
        start = lambda name: nodes_of(binary, 3, namespaces={"default": {"consistency": name}})
        clusters = {name: stack.enter_context(start(name)) for name in CONSISTENCIES}
        for load, words in LOADS.items():
            # GET fails for a key with siblings.
            words_of = lambda name: words.replace("GET", "SIBLINGS") if name == "siblings" else words
            results = {name: [] for name in clusters}
            for name in CONSISTENCIES * ROUNDS:
                nodes = clusters[name]
                work = lambda: run(nodes, words_of(name))
                results[name].append(measured([node.process for node in nodes], work))
            for name, rounds in results.items():
                rate, cpu = map(statistics.median, zip(*rounds))
                print(f"{load:4} {name:13} {rate:8.0f} /s {cpu:7.1f} us", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
