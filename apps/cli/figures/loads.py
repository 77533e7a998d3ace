"""The loads of `speed`. Each is spread over all ports of its servers, and returns commands a second and the CPU for each."""

import asyncio
import json
import random
import struct
from typing import Any

from measure import Figures, benchmark, measured, output
from servers import Servers

KEYS = 100_000
# Their values then take 50 MB.
KEYS_OF_LARGE_VALUES = 5_000


def commands(servers: Servers, command: str, count: int, pipeline: int = 1, size: int = 100, clients: int = 48) -> Figures:
    """By redis-benchmark, which stops at an error."""
    ports = len(servers.ports[:clients])
    each = -(-count // ports // pipeline) * pipeline
    line = f"-t {command} -P {pipeline} -d {size} -r {KEYS if size <= 1_000 else KEYS_OF_LARGE_VALUES}"
    return benchmark(servers, each, *(f"{line} -c {len(range(at, clients, ports))}" for at in range(ports)))


def latencies(binary: str, servers: Servers, seconds: int, rate: int | None = None) -> Any:
    """The report of `peer-ring bench`. With a rate, a command's time counts from when it was due."""
    addresses = ",".join(f"127.0.0.1:{port}" for port in servers.ports)
    line = f"bench put --address {addresses} --clients 48 --duration {seconds}s --warm-up 200ms --json"
    return json.loads(output(binary, *line.split(), *(["--rate", rate] if rate else [])))


def etcd_puts(servers: Servers, count: int, clients: int) -> Figures:
    """By gRPC, etcd's fastest way in. A client library would take more of the two cores than these few frames."""

    async def run() -> int:
        each = count // clients
        await asyncio.gather(*(etcd_client(servers.ports[at % len(servers.ports)], each) for at in range(clients)))
        return each * clients

    return measured(servers, lambda: asyncio.run(run()))


DATA, HEADERS, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 4, 6, 8
END_STREAM = ACK = 1
END_HEADERS = 4
FIELDS = {":method": "POST", ":scheme": "http", ":path": "/etcdserverpb.KV/Put", ":authority": "etcd"}
FIELDS |= {"content-type": "application/grpc", "te": "trailers"}
PUT = b"".join(bytes([0, len(name), *name.encode(), len(value), *value.encode()]) for name, value in FIELDS.items())


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


async def etcd_client(port: int, count: int) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    window = frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))
    writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0) + window)
    for stream in range(1, 2 * count, 2):
        put = b"\x0a\x10key:%012d\x12\x64" % random.randrange(KEYS) + b"v" * 100
        body = struct.pack(">BI", 0, len(put)) + put
        writer.write(frame(HEADERS, END_HEADERS, stream, PUT) + frame(DATA, END_STREAM, stream, body))
        has_reply = is_over = False
        while not is_over:
            head = await reader.readexactly(9)
            kind, flags, payload = head[3], head[4], await reader.readexactly(int.from_bytes(head[:3], "big"))
            if kind in (SETTINGS, PING) and not flags & ACK:
                writer.write(frame(kind, ACK, 0, payload if kind == PING else b""))
            has_reply, is_over = has_reply or kind == DATA, kind == HEADERS and bool(flags & END_STREAM)
        if not has_reply:
            raise SystemExit("etcd refused a put")
    writer.close()
