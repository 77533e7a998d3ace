"""The costliest case of each HTTP and gRPC route.

A route is named by the first argument of its `.route(` in the sources. Several clients send its case at once. `#long` fills
the head of a request, and `#many(TEXT)` repeats a parameter there.
"""

import concurrent.futures
import functools
import http.client
import json
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from cluster import ROOT

from .commands import Case, Store

CLIENTS = 40
MIB = 1 << 20
SOURCES = ["apps/kv", "apps/limiter", "apps/pubsub", "apps/server/src/live", "framework/fronts/src/http*", "framework/runtime"]
QUEUE = "/v1/queues/default/q"
ENVOY = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"

BODIES: dict[str, Callable[[], bytes]] = {
    "": lambda: b"",
    "value": lambda: b"x" * (32 * MIB),
    "message": lambda: b"\1" * (8 * MIB),
    # The JSON that takes the most memory for its size.
    "order": lambda: b"[%s0]" % (b"[]," * (2 * MIB // 3 - 9)),
    "json": lambda: b'{"receipts": [%s""]}' % (b'"",' * (8 * MIB - 9)),
    "empties": lambda: b'{"messages": [%s{}]}' % (b"{}," * (8 * MIB - 9)),
    "messages": lambda: json.dumps({"messages": [{"body": "x" * (32 << 10)}] * 256}).encode(),
    "receive": lambda: b'{"count": 256, "visibility_ms": 1}',
    # {t}Z in Base64.
    "key": lambda: b'{"key": "e3R9Wg=="}',
}

# The route, the large keys that it needs, and its cases: a method, a path and the name of a body.
TABLE = [
    ("/v1/kv/{namespace}", "K", "GET /v1/kv/default?limit=10000 | PUT /v1/kv/default?key=#long value"),
    ("/v1/kv/{namespace}/", "", "PUT /v1/kv/default/ value | DELETE /v1/kv/default/"),
    ("/v1/kv/{namespace}/{*key}", "S", "GET /v1/kv/default/{t}S | POST /v1/kv/default/{t}S/change?fn=swap value"),
    ("/v1/backup/{partition}/{namespace}/{slot}", "Z", "GET /v1/backup/#partition/default/0"),
    ("/v1/check/{partition}/{namespace}/{slot}", "Z", "GET /v1/check/#partition/default/0"),
    ("/v1/check/verify/{namespace}", "Z", "POST /v1/check/verify/default key | POST /v1/check/verify/default json"),
    ("/v1/check/repair/{namespace}", "Z", "POST /v1/check/repair/default key"),
    ("/v1/backup/{partition}", "Z", "GET /v1/backup/#partition"),
    ("/v1/check/{partition}", "Z", "GET /v1/check/#partition"),
    ("/v1/restore/{namespace}/{keys}", "", "POST /v1/restore/default/all value"),
    ("/v1/backup/snapshots/{id}/{partition}/store/{n}", "", "POST /v1/backup/snapshots/1/0/store/3 order"),
    ("/v1/backup/snapshots/{id}/{partition}/apps/{app}", "", "POST /v1/backup/snapshots/1/0/apps/limiter order"),
    ("/v1/backup/restores/{id}/{partition}/{partitions}/{app}/{step}", "", "POST /v1/backup/restores/1/0/4/limiter/load value"),
    ("/v1/namespaces/{name}", "", "PUT /v1/namespaces/new order | PATCH /v1/namespaces/default order"),
    ("", "", f"PUT {QUEUE} | PUT {QUEUE} json | GET {QUEUE}"),
    ("/messages", "", f"POST {QUEUE}/messages messages | POST {QUEUE}/messages empties | GET {QUEUE}/messages?count=256"),
    ("/receive", "", f"POST {QUEUE}/receive receive"),
    ("/{verb}", "", " | ".join(f"POST {QUEUE}/{verb} json" for verb in ["ack", "nack", "extend", "reject"])),
    ("/redrive", "", f"POST {QUEUE}/redrive"),
    ("/groups/{group}", "", f"DELETE {QUEUE}/groups/g | DELETE {QUEUE}"),
    ("{PREFIX}{{namespace}}", "", "GET /v1/queues/default"),
    ("/v1/limiter/keys/{*key}", "", "POST /v1/limiter/keys/k?limit=1&period=1s#many(&burst=1) value"),
    ("/v1/limiter/rules/{*descriptor}", "", "POST /v1/limiter/rules/d#many(/k/v)"),
    ("/v1/pubsub/topics/{*topic}", "", "POST /v1/pubsub/topics/t message"),
    ("/v1/pubsub/messages", "", "GET /v1/pubsub/messages?topic=t#many(&pattern=*a%)"),
    ("/v1/pubsub/watch/{namespace}", "", "GET /v1/pubsub/watch/default?prefix=#long"),
    ("/v1/ring/owners/{*key}", "", "GET /v1/ring/owners/#long"),
    ("/v1/ring/plan", "", "GET /v1/ring/plan?partitions=32768 | GET /v1/ring/plan?remove=n1#many(,n%)"),
    ("RULES", "", "GET /v1/limiter/rules"),
    ("OWNERS", "", "GET /v1/ring/owners/"),
    ("SHOW", "", "GET /v1/config"),
    ("RELOAD", "", "POST /v1/config/reload order"),
    ("LOG_LEVEL", "", "POST /v1/config/log-level order"),
    ("path", "", "GET /dashboard"),
]
# Routes without arguments, and orders whose only argument is a short body.
READS = """/ /healthz /readyz /can-serve /safe-to-stop /metrics /v1/replicated /v1/transfers /v1/overview /v1/traces /v1/ring
    /v1/ring/owners /v1/ring/suspects /v1/ring/history /v1/leave /v1/namespaces /v1/backup /v1/backup/contents /v1/pubsub/topics
    /v1/pubsub/chat"""
ORDERS = """/v1/reserve-stop /v1/ring/apply /v1/ring/cancel /v1/ring/finalize /v1/ring/recover /v1/ring/consistency /v1/ring/accept
    /v1/repair /v1/backup/refresh /v1/backup/snapshots /v1/backup/snapshots/keep /v1/backup/snapshots/end"""
TABLE += [(it, "", f"GET {it}?#long") for it in READS.split()] + [(it, "", f"POST {it} order") for it in ORDERS.split()]


def field(number: int, content: bytes) -> bytes:
    """A short field of Protocol Buffers."""
    return bytes([number << 3 | 2, len(content)]) + content


GRPC = {
    "PATH": (ENVOY, field(1, b"d") + b"".join(field(2, field(1, field(1, b"k") + field(2, b"%d" % it))) for it in range(5_000))),
    "health::PATH": ("/grpc.health.v1.Health/Check", b""),
}


def of_the_sources() -> set[str]:
    command = ["git", "grep", "-l", "use axum\\|axum::routing", "--", *SOURCES, ":!*tests*"]
    texts = [
        (ROOT / it).read_text().split("#[cfg(test)]\nmod tests {")[0]
        for it in subprocess.check_output(command, cwd=ROOT, text=True).split()
    ]
    return {"".join(it) for text in texts for it in re.findall(r'\.route\(\s*(?:[&a-z!(]*"([^"]*)"|([\w:]+),)', text)}


def covered() -> set[str]:
    return {it[0] for it in TABLE} | set(GRPC)


def ask(port: int, method: str, path: str, body: bytes) -> str:
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    try:
        try:
            client.request(method, path, body, {"content-type": "application/json"})
        except ConnectionError:
            pass
        response = client.getresponse()
        is_stream = response.getheader("content-type") == "text/event-stream"
        return f"{response.status} {b'' if is_stream else response.read()[:200]!r}"
    except (OSError, http.client.HTTPException):
        return "closed"
    finally:
        client.close()


def at_once(send: Callable[[], str]) -> str:
    """The best answer."""
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return min(pool.map(lambda _: send(), range(CLIENTS)))


def cases(binary: str, store: Store, port: int, grpc: int) -> Iterator[Case]:
    def prepare(letters: str, line: str, _: int) -> Callable[[], str]:
        store.prepare(letters, "PING", 1)
        method, path, body = f"{line} ".split(" ")[:3]
        partition = re.findall(r'"partition": ?(\d+)', ask(port, "GET", "/v1/ring/owners/%7Bt%7D", b""))[0]
        path = path.replace("#long", "x" * 60_000).replace("#partition", partition).replace("{t}", "%7Bt%7D")
        path = re.sub(r"#many\((.*)\)", lambda it: "".join(it[1].replace("%", str(at)) for at in range(3_500)), path)
        return functools.partial(at_once, functools.partial(ask, port, method, path, BODIES[body]()))

    def call(path: str, message: bytes) -> str:
        command = ["curl", "-si", "--http2-prior-knowledge", "-H", "content-type: application/grpc", "--data-binary", "@-"]
        body = b"\0" + len(message).to_bytes(4) + message
        said = subprocess.run([*command, f"127.0.0.1:{grpc}{path}"], input=body, capture_output=True, check=False).stdout
        return repr(re.findall(rb"grpc-\w+: [^\r]*", said))

    def back_up() -> str:
        with tempfile.TemporaryDirectory() as folder:
            command = [binary, "backup", f"{folder}/all", "--address", f"127.0.0.1:{port}"]
            ended = subprocess.run(command, capture_output=True, text=True, check=False)
        return f"exit {ended.returncode}: {ended.stdout}{ended.stderr}"

    def fill(_: int) -> Callable[[], str]:
        """The routes of a snapshot do their work only when they are called in order."""
        store.prepare("LHEZX", "PING", 1)
        return back_up

    yield Case("peer-ring backup", fill, illegal="exit [^0]")
    for _, letters, lines in TABLE:
        yield from (
            Case(it, functools.partial(prepare, letters, it), 1, "40[45].*(route|method)", True) for it in lines.split(" | ")
        )
    for path, message in GRPC.values():
        yield Case(
            path,
            functools.partial(lambda it, _: functools.partial(at_once, it), functools.partial(call, path, message)),
            has_many=True,
        )
