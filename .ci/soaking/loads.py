"""The loads of a soak. Each keeps a journal of what it has sent, and hands every read to a checker at once."""

import abc
import collections
import contextlib
import functools
import itertools
import math
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from time import monotonic as now
from typing import Any, TypeVar

from cluster import Node
from sessions import Failed, Interrupted
from workloads import Wrong

from . import checkers
from .checkers import ACCOUNTS, Life, Message, Write, amounts, edits
from .client import Client, execute

PAUSE_S = 0.03
AUDIT_TIMEOUT_S = 60

T = TypeVar("T")


class Load(abc.ABC):
    """`features` are what it must reach in every run."""

    features: tuple[str, ...]
    clients = 1

    def __init__(self) -> None:
        self.name, self.numbers = type(self).__name__.lower(), itertools.count()
        self.reached: collections.Counter[str] = collections.Counter()

    @abc.abstractmethod
    def step(self, client: Client) -> None:
        """Makes a few requests."""

    @abc.abstractmethod
    def audit(self, client: Client) -> None:
        """Reads all that it has written, while no step runs."""

    @abc.abstractmethod
    def accept_loss(self, client: Client, since: float, damaged: str) -> None:
        """Goes on from what a recovery has left. Writes after `since` may be lost, and keys that `damaged` names."""


class Trails(Load):
    """Writes to a few hash tags at a time, each with a trail: see `check_trail`."""

    clients = 2

    def __init__(self) -> None:
        super().__init__()
        self.tags: dict[str, dict[int, Write]] = {}
        self.damaged: set[str] = set()

    @abc.abstractmethod
    def write(self, client: Client, tag: str, number: int) -> str | None:
        """The feature that it has used, or `None` if it was refused."""

    @abc.abstractmethod
    def read(self, client: Client, tag: str) -> list[int]:
        """The trail, once the tag's other keys agree with it."""

    def step(self, client: Client) -> None:
        number = next(self.numbers)
        tag = f"{{{self.name}{number // 100 + client.draw.randrange(4)}}}"
        if tag in self.damaged:
            return
        write = self.tags.setdefault(tag, {})[number] = Write(now())
        if feature := self.write(client, tag, number):
            write.ended = min(write.ended, now())
            self.reached[feature] += 1
        else:
            del self.tags[tag][number]
        if client.draw.random() < 0.3:
            self.verify(client, client.draw.choice([tag, client.draw.choice(list(self.tags))]), now())

    def verify(self, client: Client, tag: str, horizon: float) -> list[int]:
        with about(tag):
            trail, seen = self.read(client, tag), now()
            checkers.check_trail(trail, self.tags[tag].copy(), horizon)
        for write in (self.tags[tag][number] for number in trail):
            write.ended = min(write.ended, seen)
        self.reached["reads"] += bool(trail)
        return trail

    def audit(self, client: Client) -> None:
        for tag in self.tags:
            insist(functools.partial(self.verify, client, tag, now()))

    def accept_loss(self, client: Client, since: float, damaged: str) -> None:
        self.damaged |= {tag for tag in self.tags if tag in damaged}
        self.tags = {tag: writes for tag, writes in self.tags.items() if tag not in self.damaged}
        for tag, writes in self.tags.items():
            trail = set(insist(functools.partial(self.verify, client, tag, since)))
            self.tags[tag] = {number: it for number, it in writes.items() if number in trail or it.ended == math.inf}


class Money(Trails):
    """Moves money between the accounts of a tag."""

    features = ("MULTI", "WATCH", "EVAL", "MSET", "reads")
    SCRIPT = "for at = 2, #KEYS do redis.call('INCRBY', KEYS[at], ARGV[at]) end redis.call('APPEND', KEYS[1], ARGV[1])"

    def write(self, client: Client, tag: str, number: int) -> str | None:
        accounts, entry = [f"{tag}{at}" for at in range(ACCOUNTS)], f"{number} "
        moves = list(zip(accounts, amounts(number), strict=True))
        [feature] = client.draw.choices(self.features[:4], [3, 3, 3, 1])
        if feature == "MULTI":
            client.transaction(*(["INCRBY", *move] for move in moves), ["APPEND", tag, entry])
        elif feature == "EVAL":
            client.redis("EVAL", self.SCRIPT, 1 + ACCOUNTS, tag, *accounts, entry, *amounts(number))
        elif feature == "MSET":
            self.tags[tag][number].overwrites = True
            client.redis("MSET", *itertools.chain(*moves), tag, entry)
        else:
            with client.connection() as connection:
                connection.ask("WATCH", tag, *accounts)
                sets = [["SET", account, int(str(connection.ask("GET", account) or 0)) + by] for account, by in moves]
                if execute(connection, [*sets, ["APPEND", tag, entry]]) is None:
                    return None
        return feature

    def read(self, client: Client, tag: str) -> list[int]:
        text, *balances = client.redis("MGET", tag, *(f"{tag}{at}" for at in range(ACCOUNTS)))
        checkers.check_money(trail := numbers(text), [int(it or 0) for it in balances])
        return trail


class Collections(Trails):
    """Changes a collection of each type in one transaction. The list is the trail."""

    features = ("writes", "reads", "reads of 5 pages or more")
    READS = (
        *("LRANGE {}l 0 -1", "LLEN {}l", "HLEN {}h", "HKEYS {}h", "HGETALL {}h", "SCARD {}s", "SMEMBERS {}s"),
        *("ZCARD {}z", "ZRANGE {}z 0 -1 WITHSCORES", "XLEN {}x", "XRANGE {}x - +"),
    )

    def write(self, client: Client, tag: str, number: int) -> str:
        (added, removed), entry = edits(number), f"{number:0200}"
        client.transaction(
            ["HSET", f"{tag}h", *(word for name in added for word in (name, number))],
            ["ZADD", f"{tag}z", *(word for name in added for word in (number, name))],
            ["SADD", f"{tag}s", *added],
            *([command, tag + key, *removed] for command, key in (("HDEL", "h"), ("ZREM", "z"), ("SREM", "s"))),
            ["XADD", f"{tag}x", "*", "number", entry],
            ["RPUSH", f"{tag}l", entry],
        )
        return "writes"

    def read(self, client: Client, tag: str) -> list[int]:
        commands = [it.format(tag).split() for it in self.READS]
        replies = dict(zip((it[0] for it in commands), client.transaction(*commands), strict=True))
        checkers.check_collections(trail := [int(it) for it in replies["LRANGE"]], replies)
        self.reached["reads of 5 pages or more"] += replies["HLEN"] >= 125
        return trail


class Ids(Trails):
    """Appends over HTTP with an `Idempotency-Key`, and sends earlier requests again, answered or not."""

    features = ("writes", "retries", "reads")
    # Half of the time for which an id is remembered.
    RETRY_WITHIN_S = 300

    def write(self, client: Client, tag: str, number: int) -> str:
        path = f"/v1/kv/default/%7B{tag[1:-1]}%7D/change?fn=append"
        client.http("POST", path, f"{number} ", {"Idempotency-Key": str(number)})
        return "writes"

    def step(self, client: Client) -> None:
        super().step(client)
        tag = client.draw.choice(list(self.tags))
        recent = [it for it in self.tags[tag].copy().items() if it[1].began > now() - self.RETRY_WITHIN_S]
        if recent:
            number, write = client.draw.choice([it for it in recent if it[1].ended == math.inf] or recent)
            self.write(client, tag, number)
            write.ended = min(write.ended, now())
            self.reached["retries"] += 1

    def read(self, client: Client, tag: str) -> list[int]:
        return numbers(client.redis("GET", tag))


class History(Trails):
    """Appends to a key, and watches it from before its first write, in parts that each resume after the last."""

    features = ("writes", "reads", "resumed watches")
    clients = 1

    def __init__(self) -> None:
        super().__init__()
        self.cursors: dict[str, str] = {}

    @staticmethod
    def watch(tag: str) -> str:
        return f"/v1/pubsub/watch/default?key=%7B{tag[1:-1]}%7D"

    def write(self, client: Client, tag: str, number: int) -> str:
        if tag not in self.cursors:
            [(self.cursors[tag], _)] = client.events(self.watch(tag), "progress", 1)
        client.redis("APPEND", tag, f"{number} ")
        return "writes"

    def read(self, client: Client, tag: str) -> list[int]:
        trail, after = numbers(client.redis("GET", tag)), self.cursors.get(tag)
        updates: list[list[int]] = []
        while count := min(len(trail) - len(updates), client.draw.randint(3, 40)):
            events = client.events(f"{self.watch(tag)}&after={after}", "update", count)
            self.reached["resumed watches"] += bool(updates)
            updates += [numbers(update["value"]) for _, update in events]
            if len(events) < count:
                break
            after = events[-1][0]
        checkers.check_history(trail, updates)
        return trail


class Keys(Load):
    """Writes strings and lists of several pages once each. Later it deletes some, and lets others expire."""

    features = ("SET", "RPUSH", "DEL", "PEXPIRE", "reads of live keys", "reads of ended keys")
    TTL_S = 0.5
    # The nodes' clocks count whole milliseconds, and run ahead of each other's stamps.
    SKEW_S = 0.25

    def __init__(self) -> None:
        super().__init__()
        self.lives: dict[str, Life] = {}

    @staticmethod
    def elements(key: str) -> list[str]:
        return [f"{key}:{at:0300}" for at in range(20)]

    def step(self, client: Client) -> None:
        number = next(self.numbers)
        command, key = ("SET", f"string{number}:") if number % 8 else ("RPUSH", f"list{number}:")
        client.redis(command, key, *(self.elements(key) if command == "RPUSH" else [key]))
        self.lives[key] = Life(now())
        self.reached[command] += 1
        key = client.draw.choice(keys := list(self.lives))
        if (life := self.lives[key]).may_end == math.inf:
            command, ttl_s = client.draw.choice([("DEL", 0), ("PEXPIRE", self.TTL_S)])
            life.may_end = now() + max(0, ttl_s - self.SKEW_S)
            client.redis(command, key, *([int(ttl_s * 1_000)] if ttl_s else []))
            life.ended = now() + (ttl_s and ttl_s + self.SKEW_S)
            self.reached[command] += 1
        self.verify(client, client.draw.choice(keys))

    def verify(self, client: Client, key: str) -> bool:
        life, began, is_list = self.lives[key], now(), key.startswith("list")
        with about(key):
            value = client.redis("LRANGE", key, 0, -1) if is_list else client.redis("GET", key)
            if value and value != (self.elements(key) if is_list else key):
                raise Wrong(f"it has a value that was never written: {value!r:.200}")
            checkers.check_life(life, bool(value), began, now())
        if not value:
            life.may_end, life.ended = min(life.may_end, now()), min(life.ended, now())
        self.reached["reads of live keys" if value else "reads of ended keys"] += 1
        return bool(value)

    def audit(self, client: Client) -> None:
        for key in self.lives:
            insist(functools.partial(self.verify, client, key))

    def accept_loss(self, client: Client, since: float, damaged: str) -> None:
        self.lives = {key: life for key, life in self.lives.items() if key not in damaged}
        for key, life in self.lives.items():
            if life.may_end > since + self.SKEW_S or life.ended > since:
                life.ended = math.inf
            if life.written > since:
                life.written = math.inf
            if insist(functools.partial(self.verify, client, key)):
                life.written = min(life.written, now())


class Queue(Load):
    """Publishes faster than it consumes, and lets some leases end."""

    features = ("publications", "acks", "redeliveries")

    def __init__(self) -> None:
        super().__init__()
        self.renew()

    def renew(self) -> None:
        self.queue, self.exists = f"jobs{next(self.numbers)}", False
        self.messages: dict[int, Message] = {}

    def call(self, client: Client, route: str, **body: object) -> Any:
        return client.json("POST", f"/v1/queues/default/{self.queue}/{route}", **body)

    def create(self, client: Client) -> None:
        if not self.exists:
            client.json("PUT", f"/v1/queues/default/{self.queue}", shards=4, visibility_ms=2_000, deliveries_max=None)
            self.exists = True

    def step(self, client: Client) -> None:
        self.create(client)
        batch = {next(self.numbers): Message() for _ in range(3)}
        self.messages |= batch
        self.call(client, "messages", messages=[{"body": f"{it:<100}", "key": str(it % 500)} for it in batch])
        for message in batch.values():
            message.published = now()
        self.reached["publications"] += len(batch)
        self.consume(client, 3, acks=client.draw.random() < 0.8)

    def consume(self, client: Client, count: int, acks: bool) -> None:
        began, received = now(), self.call(client, "receive", count=count)["messages"]
        for it in received:
            checkers.check_delivery(int(it["body"]), self.messages, began)
            self.reached["redeliveries"] += int(it["deliveries"]) > 1
        if received and acks:
            messages = [self.messages[int(it["body"])] for it in received]
            for message in messages:
                message.is_ack_sent = True
            self.call(client, "ack", receipts=[it["receipt"] for it in received])
            for message in messages:
                message.acked = now()
            self.reached["acks"] += len(messages)

    def audit(self, client: Client) -> None:
        def drain() -> None:
            self.create(client)
            self.consume(client, 64, acks=True)
            if left := client.json("GET", f"/v1/queues/default/{self.queue}")["messages"]:
                raise Failed(f"{left} messages are not delivered")

        insist(drain)
        checkers.check_drained(self.messages)

    def accept_loss(self, client: Client, since: float, damaged: str) -> None:
        for message in self.messages.values():
            message.published = message.published if message.published < since else math.inf
            message.acked = message.acked if message.acked < since else math.inf
        if self.queue in damaged:
            self.renew()
        # Its creation may be lost too.
        self.exists = False


class Limits(Load):
    """Hits budgets that do not refill, new ones and spent ones, in each way that promises to admit no hit too many."""

    features = ("admitted", "refused", "CL.THROTTLE")
    LIMIT = 10
    KINDS = ("fixed-window", "fixed-window&mode=leased&slack=4", "sliding-window", "gcra", "token-bucket", "CL.THROTTLE")

    def __init__(self) -> None:
        super().__init__()
        self.admitted: dict[int, list[float]] = {}

    def step(self, client: Client) -> None:
        newest = next(self.numbers) // (3 * self.LIMIT)
        self.hit(client, client.draw.choice([newest, client.draw.randint(0, newest)]))

    def hit(self, client: Client, budget: int) -> bool:
        kind, admitted = self.KINDS[budget % len(self.KINDS)], self.admitted.setdefault(budget, [])
        if kind == "CL.THROTTLE":
            is_admitted = not client.redis(kind, f"budget{budget}", self.LIMIT - 1, 1, 365 * 86_400)[0]
            self.reached[kind] += 1
        else:
            path = f"/v1/limiter/keys/budget{budget}?limit={self.LIMIT}&period=99y&algorithm={kind}"
            is_admitted = client.json("POST", path)["admitted"]
        admitted += [now()] * is_admitted
        self.reached["admitted" if is_admitted else "refused"] += 1
        with about(f"budget{budget}, {kind}"):
            checkers.check_limit(admitted, self.LIMIT)
        return is_admitted

    def audit(self, client: Client) -> None:
        for budget in self.admitted:
            while insist(functools.partial(self.hit, client, budget)):
                pass

    def accept_loss(self, client: Client, since: float, damaged: str) -> None:
        self.admitted = {budget: [it for it in times if it < since] for budget, times in self.admitted.items()}


class Mix:
    """All loads at once, with a thread for each client. The first wrong reply stops them."""

    def __init__(self, nodes: Sequence[Node], seed: int) -> None:
        self.loads = [Money(), Collections(), Ids(), History(), Keys(), Queue(), Limits()]
        self.clients = [(it, Client(nodes, f"{seed} {it.name} {at}")) for it in self.loads for at in range(it.clients)]
        self.auditor = Client(nodes, f"{seed} audit")
        self.wrong: list[str] = []
        self.failures: list[str] = []
        self.threads: list[threading.Thread] = []
        self.is_stopped = threading.Event()

    def start(self) -> None:
        self.is_stopped.clear()
        self.threads = [threading.Thread(target=self.run, args=it) for it in self.clients]
        for thread in self.threads:
            thread.start()

    def run(self, load: Load, client: Client) -> None:
        while not self.is_stopped.wait(PAUSE_S) and not self.wrong:
            with self.judging(load):
                try:
                    load.step(client)
                except Interrupted:
                    pass
                except Failed as failure:
                    # A node that is told to stop sends its clients elsewhere.
                    if "stopping" not in str(failure).lower():
                        self.failures.append(f"{load.name}: {failure}"[:140])

    @contextlib.contextmanager
    def judging(self, load: Load) -> Iterator[None]:
        try:
            yield
        except Exception as wrong:  # noqa: BLE001 - a reply of another shape is wrong too
            self.wrong.append(f"{time.strftime('%H:%M:%S')} {load.name}: {wrong if isinstance(wrong, Wrong) else repr(wrong)}")

    def stop(self) -> None:
        self.is_stopped.set()
        for thread in self.threads:
            thread.join()

    def audit(self) -> None:
        for load in self.loads:
            with self.judging(load):
                load.audit(self.auditor)

    def accept_loss(self, since: float, damaged: str) -> None:
        for load in self.loads:
            with self.judging(load):
                load.accept_loss(self.auditor, since, damaged)


def numbers(text: str | None) -> list[int]:
    return [int(it) for it in (text or "").split()]


@contextlib.contextmanager
def about(key: str) -> Iterator[None]:
    """Names the key in what is wrong."""
    try:
        yield
    except Wrong as wrong:
        raise Wrong(f"{key}: {wrong}") from wrong


def insist(request: Callable[[], T]) -> T:
    """Repeats a request that a healed cluster must answer."""
    end = now() + AUDIT_TIMEOUT_S
    while True:
        try:
            return request()
        except (Failed, Interrupted) as error:
            if now() > end:
                raise Wrong(f"no success in {AUDIT_TIMEOUT_S} s: {error!r}") from error
            time.sleep(PAUSE_S)
