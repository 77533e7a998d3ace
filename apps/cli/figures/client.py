"""The CPU time of one command: by the Rust client, and by redis-py through one node.

EXAMPLE is the program of examples/client.rs. Both clients write and read one key after the other, in a cluster of six nodes.
Rounds alternate, and the median is shown. It needs redis-py."""

import resource
import sys
from functools import partial

from measure import Figures, alternate, spent
from servers import Servers, nodes_of, servers_of

ROUNDS, KEYS = 5, 8_000
REDIS_PY = """
import sys, redis
store = redis.Redis(port=int(sys.argv[1]))
for number in range(int(sys.argv[2])):
    store.set(f"key:{number}", "value")
    assert store.get(f"key:{number}") == b"value"
"""


def spent_us(servers: Servers, *command: object) -> Figures:
    """By the nodes, and by the client."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    return spent(servers, *command)[1], (sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before) * 1e6


def for_one_command(servers: Servers, *command: object) -> Figures:
    pairs = zip(spent_us(servers, *command, KEYS), spent_us(servers, *command, 0), strict=True)
    return [(whole - start) / (2 * KEYS) for whole, start in pairs]


def main(binary: str, example: str) -> None:
    with nodes_of(binary, 6) as nodes:
        ways = {
            "redis-py": partial(for_one_command, servers_of(nodes), sys.executable, "-c", REDIS_PY, nodes[0].resp),
            "Rust": partial(for_one_command, servers_of(nodes), example, "ci", f"127.0.0.1:{nodes[0].peers}"),
        }
        for way, (cluster, client) in alternate(ROUNDS, ways).items():
            print(f"{way:8}  nodes {cluster:4.0f} us, client {client:4.0f} us, together {cluster + client:4.0f} us")
