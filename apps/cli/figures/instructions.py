#!/usr/bin/env python3
"""Compares the instructions that two binaries take for a command. Unlike CPU time, they hardly differ between runs.

Usage: .ci/instructions OLD NEW

It needs valgrind and redis-benchmark. The kernel's instructions are not counted.
"""
import pathlib
import re
import subprocess
import sys
import tempfile

from servers import nodes_of

# The number of nodes, the depth of the pipeline, and the number of commands.
LOADS = [(1, 1, 10_000), (1, 16, 80_000), (3, 1, 3_000)]


def quietly(*command):
    subprocess.run(list(map(str, command)), check=True, capture_output=True)


def instructions(binary, count, pipeline, commands):
    """For one SET and for one GET, at all nodes together."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        wrapper = folder / "counted"
        wrapper.write_text(f'#!/bin/sh\nexec valgrind -q --tool=callgrind --callgrind-out-file={folder}/out.%p "{binary}" "$@"\n')
        wrapper.chmod(0o755)
        # Work that follows the clock would count for more in the slower run.
        calm = {"probe_interval_ms": "10s", "suspect_after_ms": "50s", "down_after_ms": "60s"}
        with nodes_of(wrapper, count, membership=calm, transfers={"exchange_every_ms": 0}) as nodes:
            load = lambda kind, count: quietly(*f"redis-benchmark -c 1 -r 1000 -P {pipeline} -n {count} -t {kind} -p".split(), nodes[0].resp)
            load("set", 3_000)
            for kind in "set", "get":
                for node in nodes:
                    quietly("callgrind_control", "--zero", node.process.pid)
                load(kind, commands)
                for node in nodes:
                    quietly("callgrind_control", "--dump", node.process.pid)
                total = 0
                for file in folder.glob("out.*.*"):
                    total += int(re.search(r"^summary: (\d+)", file.read_text(), re.M)[1])
                    file.unlink()
                yield kind, total / commands


def main(*binaries):
    for load in LOADS:
        old, new = (dict(instructions(pathlib.Path(binary).resolve(), *load)) for binary in binaries)
        for kind in old:
            print(f"nodes {load[0]}, pipeline {load[1]:2}, {kind}: {old[kind]:6.0f} and {new[kind]:6.0f}, {new[kind] / old[kind] - 1:+.2%}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:3] if len(sys.argv) == 3 else sys.exit(__doc__))
