"""What each consistency costs: the CPU of three nodes together for one command, and commands a second.

Rounds alternate, and the median is shown. The clients are spread over the nodes."""

from functools import partial

from measure import alternate, benchmark
from servers import all_of, consistency, peer_ring

ROUNDS, COMMANDS = 3, 10_000
CONSISTENCIES = ["quorum", "agreed", "quorum-clock", "causal", "siblings"]
LOADS = {"SET": "SET key:__rand_int__ value", "GET": "GET key:__rand_int__"}


def main(binary: str) -> None:
    with all_of({name: peer_ring(binary, 3, **consistency(name)) for name in CONSISTENCIES}) as clusters:
        for load, words in LOADS.items():
            # GET fails for a key with siblings.
            line = f"-c 16 -r 10000 {words}"
            lines = dict.fromkeys(clusters, line) | {"siblings": line.replace("GET", "SIBLINGS")}
            ways = {name: partial(benchmark, it, COMMANDS, *[lines[name]] * 3) for name, it in clusters.items()}
            for name, (rate, cpu) in alternate(ROUNDS, ways).items():
                print(f"{load:4} {name:13} {rate:8.0f} /s {cpu:7.1f} us", flush=True)
