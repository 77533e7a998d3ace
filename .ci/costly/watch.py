"""Other clients of each node, in a process of their own, and what they see of its threads and memory."""

import dataclasses
import multiprocessing
import pathlib
import selectors
import socket
import time
from multiprocessing.connection import Connection
from typing import Any, Self

# Connections are dealt to a node's two threads in turn.
PINGERS = 4
EVERY_S = 0.025


@dataclasses.dataclass
class Seen:
    # The most CPU time that a thread has spent while a `PING` waited.
    held_s: float = 0
    peak: int = 0
    failures: list[str] = dataclasses.field(default_factory=list)


class Prober:
    """A connection that repeats one request. `@` in it counts up."""

    def __init__(self, pid: int, port: int, request: bytes) -> None:
        tasks = pathlib.Path(f"/proc/{pid}/task").iterdir()
        self.threads = [it / "schedstat" for it in tasks if (it / "comm").read_text().startswith("actix")]
        self.socket, self.request = socket.create_connection(("127.0.0.1", port)), request
        self.count, self.sent_at, self.before = 0, 0.0, list[int]()

    def cpu_ns(self) -> list[int]:
        return [int(it.read_bytes().split()[0]) for it in self.threads]

    def send(self) -> None:
        if not self.before:
            self.count, self.sent_at, self.before = self.count + 1, time.monotonic(), self.cpu_ns()
            self.socket.sendall(self.request.replace(b"@", b"%d" % (self.count % 500)))

    def receive(self, seen: Seen) -> None:
        reply = self.socket.recv(4_096)
        if not reply.startswith(b"+"):
            seen.failures.append(repr(reply))
        if reply == b"+PONG\r\n" and time.monotonic() - self.sent_at > seen.held_s:
            spent_ns = max(after - before for after, before in zip(self.cpu_ns(), self.before, strict=True))
            seen.held_s = max(seen.held_s, spent_ns / 1e9)
        self.before = []


def probe(places: list[tuple[int, int]], pipe: Connection) -> None:
    requests = [b"PING\r\n"] * PINGERS + [b"SET other:@ v\r\n"]
    probers, selector, seen = [Prober(*it, request) for it in places for request in requests], selectors.DefaultSelector(), Seen()
    for prober in probers:
        selector.register(prober.socket, selectors.EVENT_READ, prober)
    while True:
        is_asked = pipe.poll()
        for prober in probers:
            prober.send()
        end = time.monotonic() + (0 if is_asked else EVERY_S)
        while time.monotonic() < end or is_asked and any(it.before for it in probers):
            for key, _ in selector.select(max(end - time.monotonic(), 0.001)):
                key.data.receive(seen)
        if is_asked:
            pipe.recv()
            pipe.send(seen)
            seen = Seen()


class Watch:
    def __init__(self, nodes: list[Any]) -> None:
        self.pids, (self.pipe, theirs) = [it.process.pid for it in nodes], multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=probe, args=([(it.process.pid, it.resp) for it in nodes], theirs))

    def __enter__(self) -> Self:
        self.process.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()

    def take(self) -> Seen:
        """What was seen since the last call."""
        self.pipe.send(None)
        if not self.pipe.poll(120):
            raise SystemExit("a node has ended, or does not answer")
        seen: Seen = self.pipe.recv()
        for folder in (pathlib.Path(f"/proc/{pid}") for pid in self.pids):
            seen.peak = max(seen.peak, int((folder / "status").read_text().split("VmHWM:")[1].split()[0]) << 10)
            (folder / "clear_refs").write_text("5")
        return seen
