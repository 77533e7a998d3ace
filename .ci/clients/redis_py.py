"""What a program does with redis-py, through the ports of three nodes, of which the first may die."""
import sys
import time

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

ports = [int(port) for port in sys.argv[1:]]


def client(port, **options):
    retry = Retry(ConstantBackoff(0.05), 3)
    errors = [redis.ConnectionError, redis.TimeoutError]
    return redis.Redis(port=port, retry=retry, retry_on_error=errors, **options)


second, third = (client(port) for port in ports[1:])
for protocol in (2, 3):
    strings = client(ports[1], protocol=protocol, decode_responses=True)
    assert strings.ping()
    assert strings.set("greeting", "hello", ex=100)
    assert third.get("greeting") == b"hello", "another node has it"
    assert 98 <= strings.ttl("greeting") <= 100
    assert strings.persist("greeting") and strings.ttl("greeting") == -1
    assert strings.expire("greeting", 50) and 48 <= third.ttl("greeting") <= 50
    assert strings.delete("greeting", "nothing") == 1 and strings.get("greeting") is None
    assert strings.info("server")["redis_mode"] == "standalone"
    try:
        strings.execute_command("GET")
        raise SystemExit("a wrong number of arguments is an error")
    except redis.ResponseError as error:
        assert "wrong number of arguments" in str(error), error

value = bytes(range(256)) * 4096
assert second.set(b"\x00\xff key", value) and third.get(b"\x00\xff key") == value

keys = {f"scan:{number}": str(number) for number in range(3_000)}
assert second.mset(keys)
assert third.mget(list(keys)) == [value.encode() for value in keys.values()]
assert {key.decode() for key in third.scan_iter("scan:*", count=100)} == set(keys)
with second.pipeline(transaction=False) as pipeline:
    for key in keys:
        pipeline.get(key)
    assert pipeline.execute() == [value.encode() for value in keys.values()]

with second.pipeline() as transaction:
    assert transaction.set("stock", 3).incr("stock").expire("stock", 100).get("other").execute() == [True, 4, True, None]


def sell(pipeline):
    left = int(pipeline.get("stock"))
    pipeline.multi()
    pipeline.set("stock", left - 1)


third.transaction(sell, "stock")
assert second.getdel("stock") == b"3"

# For longer than the first node lives.
print("writing", flush=True)
end, number = time.monotonic() + 4, 0
while time.monotonic() < end:
    number += 1
    assert second.set(f"late:{number}", number), number
    assert int(third.get(f"late:{number}")) == number
assert second.delete(*keys) == len(keys) and not list(third.scan_iter("scan:*"))
print(f"redis-py {redis.__version__}: {number} writes while a node died")
