"""Measures a backup and a restore of a million keys under `agreed`, on three processes with directories.

It needs redis-cli, and takes about three minutes."""

import base64
import contextlib
import pathlib
import random
import resource
import socket
import tempfile
import threading
import time
from collections.abc import Iterator

from cluster import Node, cluster_of, say
from measure import cpu_s, output

KEYS = 1_000_000


@contextlib.contextmanager
def three_nodes(binary: str) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory() as folder, cluster_of(3, pathlib.Path(folder)) as (nodes, members):
        for node in nodes:
            node.start(binary, None, members)
        nodes[0].until("/v1/replicated")
        yield nodes


def run(binary: str, nodes: list[Node], *words: object) -> str:
    """Runs a command. The CPU time is that of all nodes and of the command."""

    def cpu() -> float:
        return cpu_s(node.process for node in nodes) + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    before, start = cpu(), time.monotonic()
    output(binary, *words, "--address", f"127.0.0.1:{nodes[0].http}")
    return f"{time.monotonic() - start:.1f} s, {cpu() - before:.1f} s of CPU"


def longest_write_s(node: Node, is_over: threading.Event, longest: list[float]) -> None:
    with socket.create_connection(("127.0.0.1", node.resp)) as connection:
        while not is_over.wait(0.001):
            start = time.monotonic()
            connection.sendall(f"SET key:{random.randrange(KEYS)} other\r\n".encode())
            assert connection.recv(1024) == b"+OK\r\n"
            longest.append(time.monotonic() - start)


def stall(binary: str, nodes: list[Node], file: pathlib.Path) -> str:
    is_over = threading.Event()
    times: list[float] = []
    clients = [threading.Thread(target=longest_write_s, args=(node, is_over, times)) for node in nodes]
    for client in clients:
        client.start()
    try:
        for _ in range(5):
            run(binary, nodes, "backup", file, "--overwrite")
    finally:
        is_over.set()
    for client in clients:
        client.join()
    return f"the longest of {len(times)} writes during five backups: {max(times) * 1000:.0f} ms"


def main(binary: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        file = pathlib.Path(folder) / "backup"
        with three_nodes(binary) as nodes:
            # Half of each value is random.
            values = (base64.b64encode(random.randbytes(36)).decode() + "v" * 52 for _ in range(KEYS))
            commands = "".join(f"SET key:{at} {it}\r\n" for at, it in enumerate(values))
            output("redis-cli", "-p", nodes[0].resp, "--pipe", given=commands)
            time.sleep(10)
            for flags in ["--no-snapshot"], []:
                cost = run(binary, nodes, "backup", file, "--overwrite", *flags)
                say(f"{' '.join(['backup', *flags])}: {cost}, {file.stat().st_size >> 20} MiB")
            say(stall(binary, nodes, file.with_name("other")))
        with three_nodes(binary) as nodes:
            say(f"restore: {run(binary, nodes, 'restore', file)}")
