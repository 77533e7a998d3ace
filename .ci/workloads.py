"""Loads of counters, scripts, collections, queues, topics and limits, whose every reply is checked.

A load runs in rounds. A round has keys of its own, so each of its replies is known. It returns an audit of what it
has left behind, which later rounds and the end repeat: on whichever releases run by then.
"""

import collections
import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterable, Sequence

from sessions import Connection, Failed, Interrupted, Ports, Reply, Session

PAUSE_S = 0.05
PROGRESS_TIMEOUT_S = 120
YEAR_3000_S = 32_503_680_000

Audit = Callable[[Session], None]
Round = Callable[[Session, int], Audit]


class Wrong(Exception):
    """A reply is not what it must be."""


def expect(what: object, found: object, wanted: object) -> None:
    if found != wanted:
        raise Wrong(f"{what}: {found!r}, not {wanted!r}")


def converse(session: Session, *steps: tuple[str, Reply]) -> None:
    """Sends each command, and compares its reply."""
    for command, reply in steps:
        expect(command, session.redis(*command.split()), reply)


def counters(session: Session, number: int) -> Audit:
    count, text, other = (f"{{counter{number}}}{name}" for name in ("count", "text", "other"))
    converse(
        session,
        (f"INCR {count}", 1),
        (f"INCRBY {count} {number}", number + 1),
        (f"DECRBY {count} 3", number - 2),
        (f"INCRBYFLOAT {other} 0.5", "0.5"),
        (f"GETDEL {other}", "0.5"),
        (f"SETNX {other} ab", 1),
        (f"APPEND {other} cd", 4),
        (f"SETRANGE {other} 1 x", 4),
        (f"SETBIT {other} 6 1", 0),
        (f"EXPIREAT {other} {YEAR_3000_S}", 1),
        (f"PERSIST {other}", 1),
        (f"RENAME {other} {text}", "OK"),
        (f"SET {text} never NX", None),
        (f"GETEX {text} EXAT {YEAR_3000_S}", "cxcd"),
    )
    left: Reply = [str(number - 2), "cxcd", None]
    return lambda it: converse(it, (f"MGET {count} {text} {other}", left), (f"EXPIRETIME {text}", YEAR_3000_S))


TRANSFER = "return {redis.call('DECRBY', KEYS[1], ARGV[1]), redis.call('INCRBY', KEYS[2], ARGV[1]), ARGV[2]}"


def scripts(session: Session, number: int) -> Audit:
    payer, payee = f"{{script{number}}}payer", f"{{script{number}}}payee"
    expect("a script", session.redis("EVAL", TRANSFER, 2, payer, payee, 7, "first"), [-7, 7, "first"])
    transaction = session.at_one_node(["WATCH", payer], ["MULTI"], ["DECR", payer], ["INCR", payee], ["EXEC"])
    expect("a transaction", transaction[-1], [-8, 8])
    expect("a script", session.redis("EVAL", TRANSFER, 2, payer, payee, 2, "second"), [-10, 10, "second"])
    return lambda it: converse(it, (f"MGET {payer} {payee}", ["-10", "10"]))


def collections_(session: Session, number: int) -> Audit:
    jobs, fields, members, scores, events = (f"{name}{number}" for name in ("list", "hash", "set", "zset", "stream"))
    # Several pages.
    elements = [f"{at:0>200}" for at in range(30)]
    converse(
        session,
        (f"RPUSH {jobs} {' '.join(elements)}", 30),
        (f"BLPOP {jobs} 1", [jobs, elements[0]]),
        (f"HSET {fields} a 1 b 2", 2),
        (f"HINCRBY {fields} a 4", 5),
        (f"SADD {members} a b", 2),
        (f"SREM {members} a", 1),
        (f"ZADD {scores} 2 a -1.5 b", 2),
        (f"ZINCRBY {scores} 1 a", "3"),
        (f"XADD {events} 1 a b", "1-0"),
        (f"XGROUP CREATE {events} g 0", "OK"),
        (f"XREADGROUP GROUP g c STREAMS {events} >", [[events, [["1-0", ["a", "b"]]]]]),
    )
    return lambda it: converse(
        it,
        (f"LRANGE {jobs} 0 -1", list(elements[1:])),
        (f"HMGET {fields} a b", ["5", "2"]),
        (f"SMEMBERS {members}", ["b"]),
        (f"ZRANGE {scores} 0 -1 WITHSCORES", ["b", "-1.5", "a", "3"]),
        (f"XPENDING {events} g", [1, "1-0", "1-0", [["c", "1"]]]),
    )


def queues(session: Session, number: int) -> Audit:
    queue = f"/v1/queues/default/q{number}"
    session.http("PUT", queue, visibility_ms=3_600_000)
    messages = [{"body": body, "key": "k"} for body in ("done", "dead", "ready")]
    session.http("POST", f"{queue}/messages", messages=messages)
    for body, verdict in ("done", "nack"), ("done", "ack"), ("dead", "reject"):
        received = session.http("POST", f"{queue}/receive", count=3)["messages"]
        expect(f"a receive of {queue}", [it["body"] for it in received], [body])
        settled = session.http("POST", f"{queue}/{verdict}", receipts=[received[0]["receipt"]])
        expect(f"{verdict} at {queue}", settled["applied"], [True])

    def audit(session: Session) -> None:
        [group] = session.http("GET", queue)["groups"]
        expect(queue, [group[state] for state in ("ready", "leased", "dead")], [1, 0, 1])
        dead = session.http("GET", f"{queue}/messages?dead=true")["messages"]
        expect(f"the dead of {queue}", [it["body"] for it in dead], ["dead"])

    return audit


def topics(session: Session, number: int) -> Audit:
    """A subscriber at each node. A message that its publisher has counted all of them for must reach them all.

    A release may lose what it publishes for a node that has just restarted. Such a gap counts as a failed request.
    """
    topic, messages = f"topic{number}", ["first", "second", "third"]
    with contextlib.ExitStack() as stack:
        try:
            subscribers = [stack.enter_context(contextlib.closing(Connection(it.resp))) for it in session.nodes]
        except ConnectionError as error:
            raise Interrupted from error
        for subscriber in subscribers:
            expect("a subscription", subscriber.ask("SUBSCRIBE", topic), ["subscribe", topic, 1])
        counts = session.at_one_node(*(["PUBLISH", topic, message] for message in messages))
        if counts != [len(subscribers)] * len(messages):
            raise Interrupted
        wanted = [["message", topic, message] for message in messages]
        for subscriber, at in itertools.product(subscribers, range(len(wanted))):
            found = subscriber.read()
            if session.has_asked_release and found in wanted[at + 1 :]:
                raise Failed("a release has lost a message")
            expect(topic, found, wanted[at])
    return lambda _: None


def limits(session: Session, number: int) -> Audit:
    algorithm = ("fixed-window", "sliding-window", "gcra")[number % 3]
    budget = f"/v1/limiter/keys/k{number}?limit=5&period=99y&algorithm={algorithm}"
    for cost, remaining in (2, 3), (2, 1), (2, 1):
        expect(budget, session.http("POST", f"{budget}&cost={cost}")["remaining"], remaining)
    for wanted in [0, 2, 1], [0, 2, 0], [1, 2, 0]:
        reply = session.redis("CL.THROTTLE", f"throttle{number}", 1, 1, 86_400)
        expect("CL.THROTTLE", reply[:3] if isinstance(reply, list) else reply, wanted)
    return lambda it: expect(budget, it.http("GET", budget)["remaining"], 1)


ROUNDS: dict[str, Round] = {
    "counters": counters,
    "scripts": scripts,
    "limits": limits,
    "topics": topics,
    "collections": collections_,
    "queues": queues,
}


class Workloads:
    """A thread for each of the named loads."""

    def __init__(self, nodes: Sequence[Ports], names: Iterable[str]) -> None:
        self.nodes = nodes
        # The Redis ports of the nodes that run a release. At first all do.
        self.released = {it.resp for it in nodes}
        # One for each round that was completed.
        self.audits: dict[str, list[Audit]] = {name: [] for name in names}
        self.wrong: list[str] = []
        self.failures: collections.Counter[str] = collections.Counter()
        self.lock, self.is_over = threading.Lock(), threading.Event()
        self.threads = [threading.Thread(target=self.run, args=[name]) for name in self.audits]
        for thread in self.threads:
            thread.start()

    def run(self, name: str) -> None:
        session, audits = Session(self.nodes, name, self.released), self.audits[name]
        for number in itertools.count():
            if self.is_over.wait(PAUSE_S):
                return
            try:
                audit = ROUNDS[name](session, number)
                session.draw.choice(audits or [audit])(session)
                audits.append(audit)
            except Interrupted:
                pass
            except Failed as failure:
                with self.lock:
                    self.failures[f"{name}: {failure}"[:140]] += 1
            except Exception as wrong:  # noqa: BLE001 - a reply of another shape is wrong too
                self.wrong.append(f"{name}: {wrong!r}")

    def until_rounds(self, count: int) -> None:
        """Waits until each load has completed so many more rounds."""
        wanted = {name: len(audits) + count for name, audits in self.audits.items()}
        end = time.monotonic() + PROGRESS_TIMEOUT_S
        while behind := [name for name, audits in self.audits.items() if len(audits) < wanted[name]]:
            if self.wrong or time.monotonic() > end:
                raise SystemExit("\n".join(self.wrong[:10]) or f"no progress of {behind}: {dict(self.failures)}")
            time.sleep(PAUSE_S)

    def take(self) -> collections.Counter[str]:
        """The failures since it was asked last."""
        with self.lock:
            taken, self.failures = self.failures, collections.Counter()
        return taken

    def end(self) -> None:
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def audit(self) -> list[str]:
        """Every wrong reply so far, and what is wrong with what the rounds have left."""
        session = Session(self.nodes, "audit", self.released)
        for name, audits in self.audits.items():
            for audit in audits:
                try:
                    audit(session)
                except (Wrong, Failed, Interrupted) as wrong:
                    self.wrong.append(f"{name}: {wrong!r}")
        return self.wrong
