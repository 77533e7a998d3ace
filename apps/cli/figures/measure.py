"""What the measurements share. CPU time is that of the servers together, and is in microseconds for one command."""

import pathlib
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence

from servers import Name, Process, Servers

Figures = Sequence[float]


def alternate(rounds: int, ways: Mapping[Name, Callable[[], Figures]]) -> dict[Name, Figures]:
    """The medians of what each way returns. They take turns, so that all meet the same noise."""
    results = [{name: way() for name, way in ways.items()} for _ in range(rounds)]
    return {name: list(map(statistics.median, zip(*(it[name] for it in results), strict=True))) for name in ways}


def output(*command: object, given: str | None = None) -> str:
    return subprocess.run(list(map(str, command)), input=given, check=True, capture_output=True, text=True).stdout.strip()


def cpu_s(processes: Iterable[Process]) -> float:
    """Their CPU time so far. Linux numbers a process's clock so; /proc has only hundredths of a second."""
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in processes)


def resident_bytes(process: Process, kind: str = "VmRSS") -> int:
    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
    return int(status.split(f"{kind}:")[1].split()[0]) * 1024


def measured(servers: Servers, work: Callable[[], int]) -> Figures:
    """Commands a second, and the CPU for each. `work` returns how many it has run."""
    cpu, start = cpu_s(servers.processes), time.monotonic()
    count = work()
    return count / (time.monotonic() - start), (cpu_s(servers.processes) - cpu) * 1e6 / count


def spent(servers: Servers, *command: object) -> tuple[str, float]:
    """What a program prints, and all the CPU that it costs the servers."""
    before = cpu_s(servers.processes)
    return output(*command), (cpu_s(servers.processes) - before) * 1e6


def benchmark(servers: Servers, count: int, *lines: str) -> Figures:
    """Runs a redis-benchmark of `count` commands for each line, all at once and each at another port."""

    def work() -> int:
        commands = [f"redis-benchmark -q -p {servers.ports[at]} -n {count} {line}" for at, line in enumerate(lines)]
        loads = [subprocess.Popen(it.split(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for it in commands]
        for load in loads:
            said = load.communicate()[0]
            if load.returncode or "Error" in said:
                raise SystemExit(f"{commands[0]} failed: {said[-500:]}")
        return count * len(lines)

    return measured(servers, work)


def benchmark_with_p99(servers: Servers, count: int, line: str) -> Figures:
    """The rate that redis-benchmark reports, the CPU for each command, and the 99th percentile of the latency."""
    said, cpu = spent(servers, *f"redis-benchmark --csv -p {servers.ports[0]} -n {count} {line}".split())
    fields = said.splitlines()[-1].replace('"', "").split(",")
    return float(fields[1]), cpu / count, float(fields[6])
