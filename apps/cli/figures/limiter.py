"""What a rate limit costs: CL.THROTTLE on one node and on three, against the same algorithm as a script in redis-server.

All CPU is that of the servers together, for one decision. Rounds alternate, and the median is shown."""

from functools import partial

from measure import alternate, benchmark_with_p99, output
from servers import peer_ring, redis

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


def main(binary: str) -> None:
    with peer_ring(binary, 1) as single, peer_ring(binary, 3) as three, redis() as theirs:
        sha = output("redis-cli", "-p", theirs.ports[0], "SCRIPT", "LOAD", GCRA)
        asked = {"redis-server": (theirs, f"EVALSHA {sha} 1 k:__rand_int__ {LIMIT}")}
        for name, ours, mode in ("one node", single, "exact"), ("three nodes", three, "exact"), ("three nodes", three, "leased"):
            asked[f"{name}, {mode}"] = ours, f"CL.THROTTLE {mode}:__rand_int__ {LIMIT} {mode}"
        for load, (count, flags) in LOADS.items():
            ways = {way: partial(benchmark_with_p99, it, count, f"{flags} {words}") for way, (it, words) in asked.items()}
            for way, (rate, cpu, p99) in alternate(ROUNDS, ways).items():
                print(f"{load:25} {way:20} {rate:8.0f} /s {cpu:6.1f} us of CPU, p99 {p99:5.1f} ms", flush=True)
