"""Measures the exchange, backups and the collection of tombstones, on three processes with a million keys, under `quorum`.

It needs redis-cli, and takes about ten minutes."""

import pathlib
import sys
import tempfile
import time
from collections.abc import Callable

from cluster import Node, cluster_of, say
from measure import cpu_s, output, resident_bytes
from servers import consistency, http

KEYS = 1_000_000
VALUE = "v" * 100
# An agreed namespace ignores a request's `n`, so no copy would be missing.
SETTINGS = {"fronts": {"resp": {"allow_flush": True}}} | consistency("quorum")


def total(nodes: list[Node], metric: str) -> int:
    lines = (line.split() for node in nodes for line in http(node, "/metrics").splitlines())
    return sum(int(line[1]) for line in lines if line[0] == f"peer_ring_{metric}")


def memory_mib(node: Node) -> int:
    return resident_bytes(node.process) >> 20


def for_all_keys(node: Node, command: str) -> None:
    output("redis-cli", "-p", node.resp, "--pipe", given="".join(command.format(key) + "\r\n" for key in range(KEYS)))


def seconds_until(is_reached: Callable[[], bool]) -> int:
    start = time.monotonic()
    while not is_reached():
        if time.monotonic() > start + 300:
            sys.exit("timed out")
        time.sleep(0.5)
    return round(time.monotonic() - start)


def exchange(nodes: list[Node]) -> None:
    time.sleep(15)
    before = cpu_s([nodes[0].process])
    time.sleep(20)
    say(f"idle: {(cpu_s([nodes[0].process]) - before) / 20:.1%} of a core for each node")
    before = total(nodes, "exchange_records_total")
    for key in range(10):
        http(nodes[0], f"/v1/kv/default/extra:{key}?n=2", "PUT", b"v")
    took = seconds_until(lambda: total(nodes, "records") == 3 * (KEYS + 10))
    say(f"ten missing copies: {total(nodes, 'exchange_records_total') - before} records fetched in {took} s")


def backup(binary: str, node: Node) -> None:
    for command in "backup", "restore":
        start = time.monotonic()
        output(binary, command, node.folder / "backup", "--address", f"127.0.0.1:{node.http}")
        say(f"{command}: {time.monotonic() - start:.0f} s")


def collected(what: str, nodes: list[Node]) -> None:
    full = memory_mib(nodes[0])
    took = seconds_until(lambda: total(nodes, "records") + total(nodes, "tombstones") == 0)
    time.sleep(5)
    say(f"{what}: {full} MiB, collected after {took} s, then {memory_mib(nodes[0])} MiB")


def main(binary: str) -> None:
    with tempfile.TemporaryDirectory() as folder, cluster_of(3, pathlib.Path(folder)) as (nodes, members):
        for node in nodes:
            node.start(binary, None, members, **SETTINGS)
        first, left = nodes[0], nodes[:2]
        first.until("/v1/replicated")
        say(f"empty: {memory_mib(first)} MiB")
        for_all_keys(first, f"SET key:{{}} {VALUE}")
        exchange(nodes)
        backup(binary, first)
        nodes[2].process.kill()
        # No eviction leaves fewer owners than there are copies.
        output(binary, "ring", "apply", "--remove", nodes[2].name, "--address", f"127.0.0.1:{first.http}")
        seconds_until(lambda: total(left, "ring_members") == 2 * len(left))
        output("redis-cli", "-e", "-p", first.resp, "FLUSHALL")
        collected("FLUSHALL", left)
        for turn in range(3):
            for_all_keys(first, f"SET {turn}:{{}} {VALUE}")
            for_all_keys(first, f"DEL {turn}:{{}}")
            collected("written and deleted", left)
        for turn in range(3):
            for_all_keys(first, f"SET expiring:{turn}:{{}} {VALUE} EX 5")
            collected("written and expired", left)
        nodes[2].start(binary, None, members)
        nodes[2].until("/v1/replicated")
        say(f"records after the return of the third node: {total(nodes, 'records')}")
