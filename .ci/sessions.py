"""A client that sends each request to another node, and never sends one twice."""

import http.client
import io
import json
import random
import select
import socket
from collections.abc import Callable, Container, Sequence
from typing import Any, NamedTuple, TypeVar

TIMEOUT_S = 10

T = TypeVar("T")
Reply = str | int | None | list["Reply"]


class Ports(NamedTuple):
    """Where a node takes clients."""

    resp: int
    http: int


class Interrupted(Exception):
    """A node went away, so the outcome of a request is not known; or it is still starting, and says so."""


class Failed(Exception):
    """A node answered with an error, or not in time."""


class Connection:
    """A connection that speaks the Redis protocol."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        self.replies: io.BufferedReader = self.socket.makefile("rb")

    def ask(self, *words: object) -> Reply:
        encoded = [str(word).encode() for word in words]
        parts = [b"*%d\r\n" % len(encoded), *(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded)]
        guarded(lambda: self.socket.sendall(b"".join(parts)))
        return self.read()

    def read(self) -> Reply:
        line = guarded(self.replies.readline).decode()
        kind, rest = line[:1], line[1:].rstrip()
        if not line or line.startswith("-LOADING"):
            raise Interrupted
        if kind == "-":
            raise Failed(rest)
        if kind == ":":
            return int(rest)
        if kind == "+":
            return rest
        if rest == "-1":
            return None
        if kind == "$":
            return guarded(lambda: self.replies.read(int(rest) + 2))[:-2].decode()
        return [self.read() for _ in range(int(rest))]

    def is_idle(self) -> bool:
        """Whether the node has neither closed it nor sent anything."""
        return not select.select([self.socket], [], [], 0)[0]

    def close(self) -> None:
        self.replies.close()
        self.socket.close()


class Session:
    """Draws a node for each request, so that what one release has written, the other one reads."""

    def __init__(self, nodes: Sequence[Ports], seed: str, released: Container[int]) -> None:
        self.nodes, self.draw = nodes, random.Random(seed)
        # The Redis ports of the nodes that run a release, and whether such a node gave the last Redis reply.
        self.released, self.has_asked_release = released, False
        self.idle: dict[int, Connection] = {}

    def redis(self, *words: object) -> Reply:
        return self.at_one_node(words)[0]

    def at_one_node(self, *requests: Sequence[object]) -> list[Reply]:
        port = self.draw.choice(self.nodes).resp
        connection = self.idle.pop(port, None)
        if connection is None or not connection.is_idle():
            try:
                connection = Connection(port)
            except ConnectionError:
                return self.at_one_node(*requests)
        self.has_asked_release = port in self.released
        replies = [connection.ask(*words) for words in requests]
        self.idle[port] = connection
        return replies

    def http(self, method: str, path: str, **body: object) -> Any:
        """The JSON of an answer. A limit that refuses is no failure."""
        client = http.client.HTTPConnection("127.0.0.1", self.draw.choice(self.nodes).http, timeout=TIMEOUT_S)
        try:
            client.connect()
        except ConnectionError:
            return self.http(method, path, **body)
        try:
            guarded(lambda: client.request(method, path, json.dumps(body) if body else None))
            response = guarded(client.getresponse)
            answer = guarded(response.read).decode()
        finally:
            client.close()
        if '"code":"not_ready"' in answer:
            raise Interrupted
        if response.status not in (200, 429) or answer.startswith('{"error":'):
            raise Failed(f"{response.status} {answer}")
        return json.loads(answer)


def guarded(step: Callable[[], T]) -> T:
    """Tells a node that is gone from one that is silent."""
    try:
        return step()
    except TimeoutError as error:
        raise Failed("no answer in time") from error
    except (OSError, http.client.HTTPException) as error:
        raise Interrupted from error
