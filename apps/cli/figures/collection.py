#!/usr/bin/env python3
"""What lists, streams and other collections cost: three nodes with three copies, against one redis-server with none.

Usage: .ci/collection-figures BINARY

Neither has a disk. CPU is that of the servers together, for one command. Rounds alternate, and the median is shown.
"""
import json
import statistics
import subprocess
import sys
import urllib.request

from servers import measured, nodes_of, redis

ROUNDS = 5
VALUE = "v" * 100
COUNTS = {1: 20_000, 16: 100_000}
# The commands of a line run one after the other, on one key.
LOADS = [
    [f"LPUSH key {VALUE}", "RPOP key"],
    [f"XADD key * field {VALUE}", "XREADGROUP GROUP group consumer COUNT 1 STREAMS key >"],
    [f"HSET key field:__rand_int__ {VALUE}"],
    ["ZADD key __rand_int__ member:__rand_int__"],
]


def measure(port, processes, load, pipeline):
    count = COUNTS[pipeline]
    first = "DEL key\n" + "XGROUP CREATE key group 0 MKSTREAM\n" * ("XADD" in load[0])
    subprocess.run(["redis-cli", "-p", str(port)], input=first, text=True, check=True, capture_output=True)
    for words in load:
        command = f"redis-benchmark -q -p {port} -n {count} -P {pipeline} -r 100000 {words}".split()
        yield measured(processes, lambda: subprocess.run(command, check=True, capture_output=True) and count)


def main(binary):
    with nodes_of(binary, 3) as nodes, redis() as single:
        with urllib.request.urlopen(f"http://127.0.0.1:{nodes[0].http}/v1/ring/owners/key") as response:
            primary = json.load(response)["owners"][0]
        first, other, _ = sorted(nodes, key=lambda node: node.name != primary)
        ours = [(it.resp, [node.process for node in nodes]) for it in (first, other)]
        servers = [(single.ports[0], single.processes), *ours]
        for pipeline in COUNTS:
            for load in LOADS:
                rounds = [[list(measure(*it, load, pipeline)) for it in servers] for _ in range(ROUNDS)]
                for at, words in enumerate(load):
                    median = lambda server: map(statistics.median, zip(*(it[server][at] for it in rounds)))
                    (theirs, their_cpu), *figures = map(median, range(3))
                    print(
                        f"{words.split()[0]:10} pipeline {pipeline:2}: redis-server {theirs:7.0f} /s, {their_cpu:4.1f} us;",
                        *(
                            f"at {name} {rate:6.0f} /s, {cpu:5.1f} us, rate {rate / theirs:.2f} x;"
                            for name, (rate, cpu) in zip(["the primary", "another node"], figures)
                        ),
                        flush=True,
                    )


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
