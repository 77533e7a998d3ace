"""What must hold of the replies in a soak. A checker asks no node, and raises `Wrong`. Times are monotonic seconds."""

import collections
import dataclasses
import itertools
import math
import random
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from workloads import Wrong

ACCOUNTS = 4


@dataclasses.dataclass
class Write:
    """`ended` is when it was first acknowledged or seen. Until then it may take effect at any time, or never."""

    began: float
    ended: float = math.inf
    overwrites: bool = False


def check_trail(trail: Sequence[int], writes: Mapping[int, Write], horizon: float) -> None:
    """The trail is a state that its tag once had, and lacks no write that ended before `horizon`.

    Each write to a tag appends its number to the tag's trail, in the same change. One that overwrites begins a new trail.
    """
    if twice := [number for number, count in collections.Counter(trail).items() if count > 1]:
        raise Wrong(f"the writes {twice[:10]} were applied twice")
    latest = -math.inf
    for number in trail:
        if number not in writes:
            raise Wrong(f"write {number} was never sent, or is back after it was lost")
        if writes[number].ended < latest:
            raise Wrong(f"write {number} stands after one that began when it had ended")
        latest = max(latest, writes[number].began)
    overwritten = writes[trail[0]].ended if trail and writes[trail[0]].overwrites else -math.inf
    due = {number for number, it in writes.items() if it.began > overwritten and it.ended < max(horizon, latest)}
    if lost := sorted(due - set(trail)):
        raise Wrong(f"{len(lost)} acknowledged writes are lost: {lost[:10]}; the trail ends with {trail[-5:]}")


def amounts(number: int) -> list[int]:
    """What a write adds to each account, or sets it to. The sum is zero."""
    some = random.Random(number).sample(range(-999, 1_000), ACCOUNTS - 1)
    return [*some, -sum(some)]


def check_money(trail: Sequence[int], balances: Sequence[int]) -> None:
    """Money is conserved, and is where the trail's writes have put it."""
    if sum(balances):
        raise Wrong(f"money is not conserved: {balances}, after the writes {trail}")
    wanted = [sum(column) for column in zip([0] * ACCOUNTS, *map(amounts, trail), strict=True)]
    if list(balances) != wanted:
        raise Wrong(f"the balances are {balances}, and the writes {trail} give {wanted}")


def edits(number: int) -> tuple[list[str], list[str]]:
    """The names that a write adds to a hash, a set and a sorted set, and those that it removes. About 25 fill a page."""
    names = [f"{it:03}".ljust(80, "_") for it in random.Random(number).sample(range(400), 15)]
    return names[:12], names[12:]


def check_collections(trail: Sequence[int], replies: Mapping[str, Any]) -> None:
    """Each command shows what the trail's writes have left. So the commands also agree with each other."""
    fields: dict[str, str] = {}
    for number in trail:
        added, removed = edits(number)
        fields = {name: value for name, value in fields.items() if name not in removed} | dict.fromkeys(added, str(number))
    wanted = {
        **dict.fromkeys(["LLEN", "XLEN"], len(trail)),
        **dict.fromkeys(["HLEN", "SCARD", "ZCARD"], len(fields)),
        **dict.fromkeys(["HKEYS", "SMEMBERS"], sorted(fields)),
        "HGETALL": list(itertools.chain(*sorted(fields.items()))),
        "ZRANGE": list(itertools.chain(*sorted(fields.items(), key=lambda it: (int(it[1]), it[0])))),
    }
    for command, reply in wanted.items():
        if replies[command] != reply:
            sizes = {name: len(it) if isinstance(it, list) else it for name, it in replies.items()}
            raise Wrong(f"{command} is not what {len(trail)} writes have left, {len(fields)} names; the sizes are {sizes}")
    if [int(entry[1]) for _, entry in replies["XRANGE"]] != list(trail):
        raise Wrong("XRANGE differs from the list")


def check_history(trail: Sequence[int], updates: Sequence[Sequence[int]]) -> None:
    """A watch has yielded each value that the trail has had, once and in order."""
    wanted = [trail[: at + 1] for at in range(len(trail))]
    for at, (update, value) in enumerate(itertools.zip_longest(updates, wanted)):
        if update != value:
            raise Wrong(f"update {at} of the history is {update}, not {value}")


@dataclasses.dataclass
class Life:
    """When a key's write was acknowledged, from when it may be gone, and from when it must be."""

    written: float
    may_end: float = math.inf
    ended: float = math.inf


def check_life(life: Life, exists: bool, began: float, ended: float) -> None:
    """A read between these times finds a key until it is deleted or expires, and never afterwards."""
    if exists and life.ended < began:
        raise Wrong(f"it is back, {began - life.ended:.1f} s after it was deleted or expired")
    if not exists and life.written < began and ended < life.may_end:
        raise Wrong("an acknowledged key is lost")


@dataclasses.dataclass
class Message:
    """When its publication and its ack were answered. An ack that was only sent may have removed it."""

    published: float = math.inf
    acked: float = math.inf
    is_ack_sent: bool = False


def check_delivery(number: int, messages: Mapping[int, Message], began: float) -> None:
    """A receive that began at this time may deliver this message."""
    if number not in messages:
        raise Wrong(f"message {number} was never published")
    if messages[number].acked < began:
        raise Wrong(f"message {number} is delivered after its ack")


def check_drained(messages: Mapping[int, Message]) -> None:
    """An empty queue has lost no message."""
    if lost := [number for number, it in messages.items() if it.published < math.inf and not it.is_ack_sent]:
        raise Wrong(f"{len(lost)} messages are lost: {lost[:10]}")


def check_limit(admitted: Collection[float], limit: int) -> None:
    """The hits of one period are within the limit."""
    if len(admitted) > limit:
        raise Wrong(f"{len(admitted)} hits are admitted, and the limit is {limit}")


def check_damage(code: int, report: str, is_after_loss: bool) -> list[str]:
    """The lines in which `peer-ring check` names damage. Only the loss of a majority's state excuses any."""
    damaged = [line for line in report.splitlines() if line.startswith("damaged: ")]
    if code != (65 if damaged else 0) or (damaged and not is_after_loss):
        raise Wrong(f"`peer-ring check` exits with {code}: {report}")
    return damaged


def check_failures(failures: Mapping[str, int], outages: int, clients: int) -> None:
    """While one node at most is away, only its kill or pause fails requests: one of each client, on average."""
    if sum(failures.values()) > outages * clients:
        raise Wrong(f"{sum(failures.values())} requests failed, with {outages} kills and pauses of one node: {dict(failures)}")


def check_reached(reached: Mapping[str, int], wanted: Collection[str]) -> None:
    """No load has idled."""
    if idle := [feature for feature in wanted if not reached.get(feature)]:
        raise Wrong(f"never reached: {', '.join(idle)}")
