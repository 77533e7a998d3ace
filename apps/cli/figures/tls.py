"""The CPU time of a write on three processes: plain, and with TLS everywhere and a user. It takes about three minutes."""

import pathlib
import tempfile
from functools import partial

from cluster import say, secured
from measure import Figures, alternate, output, spent
from servers import Servers, peer_ring

ROUNDS = 3
# The depth of the pipeline, the bytes of a value, and the number of writes.
LOADS = [(1, 100, 40_000), (16, 100, 200_000), (16, 10_000, 20_000)]


def writes(binary: str, servers: Servers, pipeline: int, size: int, count: int, *access: object) -> Figures:
    load = f"bench put --address 127.0.0.1:{servers.ports[0]} --pipeline {pipeline} --size {size} --requests {count}"
    return [spent(servers, binary, *load.split(), "--keys", 1000, "--warm-up", "0s", *access)[1] / count]


def main(binary: str) -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name) / "tls"
        output(binary, "certs", folder, "--cluster", "ci")
        password = output(binary, "user", "shop", "read,write:default", "--file", folder / "users")
        access = ["--authority", folder / "authority.pem", "--user", "shop", "--password", password]
        start = partial(peer_ring, binary, 3, threads=None, ready="/readyz")
        with start() as plain, start(**secured(folder, "required")) as tls:
            for load in LOADS:
                ways = {"plain": partial(writes, binary, plain, *load), "tls": partial(writes, binary, tls, *load, *access)}
                (without,), (with_tls,) = alternate(ROUNDS, ways).values()
                say(f"pipeline {load[0]}, {load[1]} bytes: {without:.1f} and {with_tls:.1f} us, {with_tls / without:.2f} x")
