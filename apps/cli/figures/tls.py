#!/usr/bin/env python3
"""Measures the CPU time of a quorum write on three processes: plain, and with TLS everywhere and a user.

It needs Linux, and takes about three minutes.

Usage: .ci/tls-cost BINARY
"""
import pathlib
import statistics
import subprocess
import sys
import tempfile

from cluster import cluster_of, say, secured
from servers import cpu_s

ROUNDS = 3
# The depth of the pipeline, the bytes of a value, and the number of writes.
LOADS = [(1, 100, 40_000), (16, 100, 200_000), (16, 10_000, 20_000)]


def run(*command):
    return subprocess.run(list(map(str, command)), check=True, capture_output=True, text=True).stdout.strip()


def cpu_us(binary, nodes, access, pipeline, size, count):
    """The CPU time of all nodes for one write."""
    before = cpu_s(node.process for node in nodes)
    load = ["--pipeline", pipeline, "--size", size, "--requests", count, "--keys", 1000, "--warm-up", "0s"]
    run(binary, "bench", "put", "--address", f"127.0.0.1:{nodes[0].resp}", *load, *access)
    return (cpu_s(node.process for node in nodes) - before) / count * 1e6


def main(binary):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        run(binary, "certs", folder / "tls", "--cluster", "ci")
        password = run(binary, "user", "shop", "read,write:default", "--file", folder / "tls/users")
        access = ["--authority", folder / "tls/authority.pem", "--user", "shop", "--password", password]
        with cluster_of(3, folder) as (plain, of_plain), cluster_of(3, folder / "tls") as (tls, of_tls):
            for node in plain:
                node.start(binary, None, of_plain, data={})
            for node in tls:
                node.start(binary, None, of_tls, data={}, **secured(folder / "tls", "required"))
            for node in plain + tls:
                node.until("/readyz")
            for load in LOADS:
                pairs = [(cpu_us(binary, plain, [], *load), cpu_us(binary, tls, access, *load)) for _ in range(ROUNDS)]
                without, with_tls = map(statistics.median, zip(*pairs))
                say(f"pipeline {load[0]}, {load[1]} bytes: {without:.1f} and {with_tls:.1f} us, {with_tls / without:.2f} x")


if __name__ == "__main__":
    main(*sys.argv[1:2] or sys.exit(__doc__))
