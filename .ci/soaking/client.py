"""A client of both fronts that stays with one node for some requests, so that a paused node holds up only some clients."""

import contextlib
import http.client
import json
import random
from collections.abc import Iterator, Sequence
from typing import Any

from cluster import Node
from sessions import TIMEOUT_S, Connection, Failed, Interrupted, guarded
from workloads import Wrong

# The errors that the manual says to retry. Any other one is wrong.
TRANSIENT = ("NOQUORUM", "TIMEOUT", "RINGCHANGED", "STOPPING", "OVERLOADED", "UNREACHABLE", "429", "503", "504", "no answer")


class Client:
    """Sends each request once, over a connection of its own."""

    def __init__(self, nodes: Sequence[Node], seed: str) -> None:
        self.nodes, self.draw = nodes, random.Random(seed)
        self.node = self.draw.choice(nodes)

    @contextlib.contextmanager
    def at_node(self) -> Iterator[Node]:
        if self.draw.random() < 0.1:
            self.node = self.draw.choice(self.nodes)
        try:
            yield self.node
        except (Failed, Interrupted) as error:
            if isinstance(error, Failed) and not str(error).startswith(TRANSIENT):
                raise Wrong(f"{self.node.name} answers {error}") from error
            self.node = self.draw.choice(self.nodes)
            raise

    @contextlib.contextmanager
    def connection(self) -> Iterator[Connection]:
        with self.at_node() as node, contextlib.closing(guarded(lambda: Connection(node.resp))) as connection:
            yield connection

    def redis(self, *words: object) -> Any:
        with self.connection() as connection:
            return connection.ask(*words)

    def transaction(self, *commands: Sequence[object]) -> Any:
        with self.connection() as connection:
            return execute(connection, commands)

    @contextlib.contextmanager
    def response(self, method: str, path: str, body: str | None, headers: dict[str, str]) -> Iterator[http.client.HTTPResponse]:
        with (
            self.at_node() as node,
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT_S)) as link,
        ):
            guarded(lambda: link.request(method, path, body, headers))
            yield guarded(link.getresponse)

    def http(self, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> str:
        """The body of the answer. A limit that refuses is no failure."""
        with self.response(method, path, body, headers or {}) as response:
            return body_of(response)

    def json(self, method: str, path: str, **body: object) -> Any:
        return json.loads(self.http(method, path, json.dumps(body) if body else None))

    def events(self, path: str, kind: str, count: int) -> list[tuple[str, Any]]:
        """The ids and the data of the next server-sent events of one kind: so many, or those before the stream falls idle."""
        events: list[tuple[str, Any]] = []
        fields: dict[str, str] = {}
        with self.response("GET", path, None, {}) as response:
            if response.status != 200:
                body_of(response)
            progresses = 0
            while len(events) < count and progresses < 3:
                if not (line := guarded(response.readline).decode()).endswith("\n"):
                    raise Interrupted
                name, _, value = line.rstrip().partition(": ")
                fields[name] = value
                if name:
                    continue
                if fields.get("event") == "end":
                    raise Wrong(f"a watch ends: {fields['data']}") if "history_gone" in fields["data"] else Interrupted
                if fields.get("event") == kind:
                    events.append((fields["id"], json.loads(fields["data"])))
                progresses += fields.get("event") == "progress"
                fields = {}
        return events


def execute(connection: Connection, commands: Sequence[Sequence[object]]) -> Any:
    """The reply to `EXEC`."""
    for command in ["MULTI"], *commands:
        connection.ask(*command)
    return connection.ask("EXEC")


def body_of(response: http.client.HTTPResponse) -> str:
    body = guarded(response.read).decode()
    if '"code":"not_ready"' in body:
        raise Interrupted
    if response.status not in (200, 204, 429) or body.startswith('{"error":'):
        raise Failed(f"{response.status} {body}")
    return body
