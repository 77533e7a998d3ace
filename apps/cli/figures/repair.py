#!/usr/bin/env python3
"""Measures the exchange, backups and the collection of tombstones, on three processes with a million keys.

It needs Linux and redis-cli, and takes about ten minutes.

Usage: .ci/repair-figures BINARY
"""
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.request

from cluster import cluster_of, say
from servers import cpu_s, resident_bytes

KEYS = 1_000_000
VALUE = "v" * 100
SETTINGS = {"ring": {"evict_after_ms": 5000}, "fronts": {"resp": {"allow_flush": True}}}


def http(node, path, method="GET", data=None):
    request = urllib.request.Request(f"http://127.0.0.1:{node.http}{path}", data, method=method)
    return urllib.request.urlopen(request, timeout=30).read().decode()


def total(nodes, metric):
    lines = (line.split() for node in nodes for line in http(node, "/metrics").splitlines())
    return sum(int(line[1]) for line in lines if line[0] == f"peer_ring_{metric}")


def memory_mib(node):
    return resident_bytes(node.process) >> 20


def for_all_keys(node, command):
    commands = "".join(command.format(key) + "\r\n" for key in range(KEYS)).encode()
    pipe = ["redis-cli", "-p", str(node.resp), "--pipe"]
    subprocess.run(pipe, input=commands, stdout=subprocess.DEVNULL, check=True)


def seconds_until(is_reached):
    start = time.monotonic()
    while not is_reached():
        if time.monotonic() > start + 300:
            sys.exit("timed out")
        time.sleep(0.5)
    return round(time.monotonic() - start)


def exchange(nodes):
    time.sleep(15)
    before = cpu_s([nodes[0].process])
    time.sleep(20)
    say(f"idle: {(cpu_s([nodes[0].process]) - before) / 20:.1%} of a core for each node")
    before = total(nodes, "exchange_records_total")
    for key in range(10):
        http(nodes[0], f"/v1/kv/default/extra:{key}?n=2", "PUT", b"v")
    took = seconds_until(lambda: total(nodes, "records") == 3 * (KEYS + 10))
    say(f"ten missing copies: {total(nodes, 'exchange_records_total') - before} records fetched in {took} s")


def backup(binary, node):
    for command in "backup", "restore":
        start = time.monotonic()
        arguments = [binary, command, node.folder / "backup", "--address", f"127.0.0.1:{node.http}"]
        subprocess.run(arguments, capture_output=True, check=True)
        say(f"{command}: {time.monotonic() - start:.0f} s")


def collected(what, nodes):
    full = memory_mib(nodes[0])
    took = seconds_until(lambda: total(nodes, "records") + total(nodes, "tombstones") == 0)
    time.sleep(5)
    say(f"{what}: {full} MiB, collected after {took} s, then {memory_mib(nodes[0])} MiB")


def main(binary):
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
        seconds_until(lambda: total(left, "ring_members") == 2 * len(left))
        subprocess.run(["redis-cli", "-e", "-p", str(first.resp), "FLUSHALL"], capture_output=True, check=True)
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


if __name__ == "__main__":
    main(*sys.argv[1:2] or sys.exit(__doc__))
