"""Compares the instructions that two binaries take for a command. Unlike CPU time, they hardly differ between runs.

It needs valgrind and redis-benchmark. The kernel's instructions are not counted."""

import pathlib
import re
import tempfile
from collections.abc import Iterator

from measure import benchmark, output
from servers import peer_ring

# The number of nodes, the depth of the pipeline, and the number of commands.
LOADS = [(1, 1, 10_000), (1, 16, 80_000), (3, 1, 3_000)]


def instructions(binary: pathlib.Path, count: int, pipeline: int, commands: int) -> Iterator[tuple[str, float]]:
    """For one SET and for one GET, at all nodes together."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        wrapper = folder / "counted"
        wrapper.write_text(f'#!/bin/sh\nexec valgrind -q --tool=callgrind --callgrind-out-file={folder}/out.%p "{binary}" "$@"\n')
        wrapper.chmod(0o755)
        # Work that follows the clock would count for more in the slower run.
        calm = {"probe_interval_ms": "10s", "suspect_after_ms": "50s", "down_after_ms": "60s"}
        with peer_ring(str(wrapper), count, membership=calm, transfers={"exchange_every_ms": 0}) as servers:
            line = f"-c 1 -r 1000 -P {pipeline} -t"
            benchmark(servers, 3_000, f"{line} set")
            for kind in "set", "get":
                for process in servers.processes:
                    output("callgrind_control", "--zero", process.pid)
                benchmark(servers, commands, f"{line} {kind}")
                for process in servers.processes:
                    output("callgrind_control", "--dump", process.pid)
                total = 0
                for file in folder.glob("out.*.*"):
                    total += int(re.findall(r"^summary: (\d+)", file.read_text(), re.MULTILINE)[0])
                    file.unlink()
                yield kind, total / commands


def main(old: str, new: str) -> None:
    for load in LOADS:
        before, after = (dict(instructions(pathlib.Path(binary).resolve(), *load)) for binary in (old, new))
        for kind, was in before.items():
            figures = f"{was:6.0f} and {after[kind]:6.0f}, {after[kind] / was - 1:+.2%}"
            print(f"nodes {load[0]}, pipeline {load[1]:2}, {kind}: {figures}", flush=True)
