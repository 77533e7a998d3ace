#!/usr/bin/env python3
"""What a rate limit costs: CL.THROTTLE on one node and on three, against the same algorithm as a script in redis-server.

Usage: .ci/limiter-figures BINARY

All CPU is that of the servers together, for one decision. Rounds alternate, and the median is shown.
"""
import statistics
import subprocess
import sys

from servers import measured, nodes_of, redis as redis_server

ROUNDS = 3
# Each hit is admitted, which is the most work.
LIMIT = "999999 1000000 60 1"
LOADS = {
    "1,000 keys, pipeline 64": (400_000, "-P 64 -c 16 -r 1000"),
    "1,000 keys, no pipeline": (30_000, "-c 50 -r 1000"),
    "one key, pipeline 64": (400_000, "-P 64 -c 16 -r 1"),
}
GCRA = """
local time, burst, interval = redis.call('TIME'), ARGV[1] + 1, ARGV[3] / ARGV[2]
local now = time[1] - 1.7e9 + time[2] / 1e6
local before = math.max((redis.call('GET', KEYS[1]) or 0) - now, 0)
local after = before + interval * ARGV[4]
if after > interval * burst then
    return {1, burst, burst - before / interval, math.ceil(after - interval * burst), math.ceil(before)}
end
redis.call('SET', KEYS[1], now + after, 'EX', math.ceil(after))
return {0, burst, burst - after / interval, -1, math.ceil(after)}
"""


def measure(port, processes, count, words):
    """Decisions a second, CPU for each, and the 99th percentile of the latency."""
    said = []
    command = ["redis-benchmark", "--csv", "-p", str(port), "-n", str(count), *words.split()]
    work = lambda: said.append(subprocess.run(command, check=True, capture_output=True, text=True).stdout) or count
    _, cpu = measured(processes, work)
    fields = said[0].splitlines()[-1].replace('"', "").split(",")
    return float(fields[1]), cpu, float(fields[6])


def main(binary):
    with nodes_of(binary, 1) as single, nodes_of(binary, 3) as three, redis_server() as (redis, (port,)):
        sha = subprocess.check_output(["redis-cli", "-p", str(port), "SCRIPT", "LOAD", GCRA], text=True).strip()
        ways = {"redis-server": (port, redis, f"EVALSHA {sha} 1 k:__rand_int__ {LIMIT}")}
        for name, nodes, mode in ("one node", single, "exact"), ("three nodes", three, "exact"), ("three nodes", three, "leased"):
            ways[f"{name}, {mode}"] = nodes[0].resp, [it.process for it in nodes], f"CL.THROTTLE {mode}:__rand_int__ {LIMIT} {mode}"
        for load, (count, flags) in LOADS.items():
            results = {way: [] for way in ways}
            for way in list(ways) * ROUNDS:
                port, processes, words = ways[way]
                results[way].append(measure(port, processes, count, f"{flags} {words}"))
            for way, rounds in results.items():
                rate, cpu, p99 = map(statistics.median, zip(*rounds))
                print(f"{load:25} {way:20} {rate:8.0f} /s {cpu:6.1f} us of CPU, p99 {p99:5.1f} ms", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
