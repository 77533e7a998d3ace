"""What lists, streams and other collections cost: three nodes with three copies, against one redis-server with none.

Neither has a disk. CPU is that of the servers together, for one command. Rounds alternate, and the median is shown."""

import json
from functools import partial

from measure import Figures, alternate, benchmark, output
from servers import Servers, http, nodes_of, redis, servers_of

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


def run(servers: Servers, load: list[str], pipeline: int) -> Figures:
    """The rate and the CPU of one command after the other."""
    output("redis-cli", "-p", servers.ports[0], given="DEL key\n" + "XGROUP CREATE key group 0 MKSTREAM\n" * ("XADD" in load[0]))
    return [it for words in load for it in benchmark(servers, COUNTS[pipeline], f"-P {pipeline} -r 100000 {words}")]


def main(binary: str) -> None:
    with nodes_of(binary, 3) as nodes, redis() as single:
        primary = json.loads(http(nodes[0], "/v1/ring/owners/key"))["owners"][0]
        processes, ports = servers_of(sorted(nodes, key=lambda node: node.name != primary))
        servers = {"redis": single, "the primary": Servers(processes, ports[:1]), "another node": Servers(processes, ports[1:])}
        for pipeline in COUNTS:
            for load in LOADS:
                medians = alternate(ROUNDS, {name: partial(run, it, load, pipeline) for name, it in servers.items()})
                for at, words in enumerate(load):
                    figures = {name: it[2 * at : 2 * at + 2] for name, it in medians.items()}
                    theirs, their_cpu = figures.pop("redis")
                    line = f"{words.split()[0]:10} pipeline {pipeline:2}: redis-server {theirs:7.0f} /s, {their_cpu:4.1f} us;"
                    for name, (rate, cpu) in figures.items():
                        line += f" at {name} {rate:6.0f} /s, {cpu:5.1f} us, rate {rate / theirs:.2f} x;"
                    print(line, flush=True)
