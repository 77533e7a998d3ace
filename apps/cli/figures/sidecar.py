"""What a sidecar costs: the CPU of all processes for one command, and the time of one command alone.

There are three nodes, so each owns every key. Rounds alternate, and the median is shown."""

import time
from functools import partial

from cluster import free_ports, running
from level import LOADS
from measure import Figures, alternate, benchmark, cpu_s, resident_bytes
from servers import Servers, nodes_of, until

ROUNDS, IDLE_S = 3, 10


def alone_and_together(servers: Servers, words: str) -> Figures:
    alone, _ = benchmark(servers, 3_000, f"-c 1 -r 1000 {words}")
    return 1e6 / alone, *benchmark(servers, 30_000, f"-c 48 -r 1000 {words}")


def main(binary: str) -> None:
    with nodes_of(binary, 3) as nodes:
        plain, cached, *http = free_ports(4)
        sidecar = f"{binary} sidecar --cluster ci --member 127.0.0.1:{nodes[0].peers} --resp"
        lines = [f"{sidecar} {plain} --http {http[0]}", f"{sidecar} {cached} --http {http[1]} --cache 1s"]
        with running([line.split() for line in lines]) as sidecars:
            for port in plain, cached:
                until(port, b"SET ready yes\r\n", b"+OK")
            everyone = [node.process for node in nodes] + sidecars
            ports = {"a node": nodes[0].resp, "a sidecar": plain, "with --cache 1s": cached}
            for load, words in LOADS.items():
                ways = {way: partial(alone_and_together, Servers(everyone, [port]), words) for way, port in ports.items()}
                for way, (alone, rate, cpu) in alternate(ROUNDS, ways).items():
                    print(f"{load} {way:16} alone {alone:5.0f} us; 48 clients {rate:7.0f} /s, {cpu:5.1f} us of CPU", flush=True)
            before = cpu_s(sidecars[:1])
            time.sleep(IDLE_S)
            idle = (cpu_s(sidecars[:1]) - before) / IDLE_S
            print(f"an idle sidecar: {idle * 100:.1f} % of a core, {resident_bytes(sidecars[0]) >> 20} MiB")
