"""Servers to measure: ours, redis-server and etcd, each started for the length of a `with`."""

import contextlib
import pathlib
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar

from cluster import START_TIMEOUT_S, Node, cluster_of, free_ports, running

Name = TypeVar("Name")
Process = subprocess.Popen[bytes]
Settings = dict[str, Any]


class Servers(NamedTuple):
    processes: list[Process]
    # Those that take clients.
    ports: list[int]


Starts = Mapping[Name, contextlib.AbstractContextManager[Servers]]


@contextlib.contextmanager
def all_of(starts: Starts[Name]) -> Iterator[dict[Name, Servers]]:
    with contextlib.ExitStack() as stack:
        yield {name: stack.enter_context(start) for name, start in starts.items()}


def consistency(name: str) -> Settings:
    return {"namespaces": {"default": {"consistency": name}}}


@contextlib.contextmanager
def nodes_of(
    binary: str, count: int, threads: int | None = 1, data: Settings | None = None, ready: str = "/v1/replicated", **more: Any
) -> Iterator[list[Node]]:
    """A cluster that is ready. It has a disk only if `data` has settings for one. Without `threads`, the nodes choose."""
    with tempfile.TemporaryDirectory() as folder, cluster_of(count, pathlib.Path(folder)) as (nodes, members):
        for node in nodes:
            disk = {} if data is None else {"directory": str(node.folder / "data"), **data}
            own = {"name": node.name} | ({"threads": threads} if threads else {})
            node.start(binary, None, members, data=disk, node=own, **more)
        for node in nodes:
            node.until(ready)
        yield nodes


def servers_of(nodes: Sequence[Node], front: str = "resp") -> Servers:
    return Servers([node.process for node in nodes], [getattr(node, front) for node in nodes])


@contextlib.contextmanager
def peer_ring(binary: str, count: int, **settings: Any) -> Iterator[Servers]:
    with nodes_of(binary, count, **settings) as nodes:
        yield servers_of(nodes)


def http(node: Node, path: str, method: str = "GET", data: bytes | None = None) -> str:
    request = urllib.request.Request(f"http://127.0.0.1:{node.http}{path}", data, method=method)
    return str(urllib.request.urlopen(request, timeout=30).read().decode())


def until(port: int, question: bytes, answer: bytes) -> None:
    """Waits until the server at `port` has `answer` in its reply to `question`."""
    end = time.monotonic() + START_TIMEOUT_S
    while time.monotonic() < end:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5) as connection:
            connection.sendall(question)
            if answer in connection.recv(1 << 16):
                return
        time.sleep(0.1)
    raise SystemExit(f"no {answer!r} from port {port} in {START_TIMEOUT_S} s")


@contextlib.contextmanager
def redis(replicas: int = 0, options: Sequence[str] = (), program: str = "redis-server") -> Iterator[Servers]:
    """One redis-server that takes clients, and its replicas."""
    first, *others = ports = free_ports(1 + replicas)
    with tempfile.TemporaryDirectory() as folder:
        line = [program, "--bind", "127.0.0.1", "--dir", folder, "--save", "", "--repl-diskless-sync-delay", "0"]
        line += ["--client-output-buffer-limit", "replica 0 0 0"]
        roles = {first: options} | dict.fromkeys(others, ("--replicaof", "127.0.0.1", str(first)))
        lines = [[*line, "--port", str(port), "--dbfilename", f"{port}.rdb", *role] for port, role in roles.items()]
        with running(lines) as processes:
            until(first, b"PING\r\n", b"PONG")
            for port in others:
                until(port, b"INFO replication\r\n", b"master_link_status:up")
            yield Servers(processes, ports[:1])


@contextlib.contextmanager
def etcd(options: Sequence[str] = (), count: int = 3) -> Iterator[Servers]:
    ports = free_ports(2 * count)
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    members = ",".join(f"e{at}={urls[count + at]}" for at in range(count))
    line = (
        "etcd --name e{0} --data-dir {1}/{0} --listen-client-urls {2} --advertise-client-urls {2} "
        "--listen-peer-urls {3} --initial-advertise-peer-urls {3} --initial-cluster {4}"
    )
    with tempfile.TemporaryDirectory() as folder:
        lines = [[*line.format(at, folder, urls[at], urls[count + at], members).split(), *options] for at in range(count)]
        with running(lines) as processes:
            for port in ports[:count]:
                until(port, b"GET /health HTTP/1.0\r\n\r\n", b'"health":"true"')
            yield Servers(processes, ports[:count])
