"""What changes cost: three nodes against a `quorum` namespace, against redis-server, and against three etcd.

All CPU is that of the servers together, for one command. Rounds alternate, and the median is shown."""

import base64
import http.client
import json
import signal
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import partial

from cluster import Client
from measure import alternate, benchmark, measured
from servers import Servers, all_of, consistency, etcd, nodes_of, peer_ring, redis, servers_of

ROUNDS = 3
HTTP_CLIENTS, HTTP_SECONDS = 16, 4
LOADS = {
    "INCR, pipeline 16": (100_000, "-P 16 -r 100000 INCR count:__rand_int__"),
    "INCR of one key": (30_000, "INCR hot"),
}


def redis_figures(binary: str) -> None:
    starts = {"agreed": peer_ring(binary, 3), "quorum": peer_ring(binary, 3, **consistency("quorum")), "redis": redis()}
    with all_of(starts) as servers:
        for load, (count, words) in LOADS.items():
            ways = {name: partial(benchmark, it, count, words) for name, it in servers.items()}
            for name, (rate, cpu) in alternate(ROUNDS, ways).items():
                print(f"{load:20} {name:8} {rate:8.0f} /s {cpu:7.1f} us", flush=True)


def swaps(ports: list[int], is_etcd: bool, client: int) -> int:
    """Compare-and-set on a key of its own, again and again. How often."""
    connection, end, count = http.client.HTTPConnection("127.0.0.1", ports[client % 3]), time.monotonic() + HTTP_SECONDS, 0
    key, headers = base64.b64encode(f"key{client}".encode()).decode(), {"If-None-Match": "*"}
    while time.monotonic() < end:
        if is_etcd:
            compare = {"key": key, "target": "VERSION", "version": count}
            body = {"compare": [compare], "success": [{"request_put": {"key": key, "value": key}}]}
            connection.request("POST", "/v3/kv/txn", json.dumps(body).encode())
            assert json.load(connection.getresponse())["succeeded"]
        else:
            connection.request("PUT", f"/v1/kv/default/key{client}", key.encode(), headers)
            response = connection.getresponse()
            assert (response.read(), response.status) == (b"", 204)
            headers = {"If-Match": response.headers["etag"]}
        count += 1
    return count


def http_figure(name: str, servers: Servers, is_etcd: bool) -> None:
    with ProcessPoolExecutor(HTTP_CLIENTS) as pool:
        run = partial(swaps, servers.ports, is_etcd)
        rate, cpu = measured(servers, lambda: sum(pool.map(run, range(HTTP_CLIENTS))))
    print(f"{name:29} {rate:8.0f} /s {cpu:7.1f} us", flush=True)


def etcd_figures(binary: str) -> None:
    for sync in (False, True):
        how = "with fsync" if sync else "without fsync"
        with nodes_of(binary, 3, data={"durability": "always"} if sync else {}) as nodes:
            http_figure(f"If-Match, {how}", servers_of(nodes, "http"), False)
        with etcd([] if sync else ["--unsafe-no-fsync"]) as members:
            http_figure(f"etcd txn, {how}", members, True)


def hang_figure(binary: str) -> None:
    with nodes_of(binary, 3) as nodes:

        def slowest(at: int) -> tuple[float, int]:
            client, end, worst, failed, number = Client(nodes, at), time.monotonic() + 6, 0.0, 0, 0
            while time.monotonic() < end:
                number += 1
                for words in ("SET", f"k{number % 50}", "1"), ("INCR", f"n{number % 50}"), ("GET", f"n{number % 50}"):
                    start = time.monotonic()
                    failed += client.ask(*words).startswith("-")
                    worst = max(worst, time.monotonic() - start)
            return worst, failed

        with ThreadPoolExecutor() as threads:
            results = threads.map(slowest, [1, 2, 1, 2])
            for signal_ in signal.SIGSTOP, signal.SIGCONT:
                time.sleep(2)
                nodes[0].process.send_signal(signal_)
            worst, failed = zip(*results, strict=True)
        print(f"one node stopped for 2 s: {sum(failed)} failed, the slowest took {max(worst) * 1000:.0f} ms")


def main(binary: str) -> None:
    hang_figure(binary)
    redis_figures(binary)
    etcd_figures(binary)
