"""The negative controls: each checker accepts a right history or state, and objects when that is doctored."""

import math
import unittest
from collections.abc import Callable
from typing import Any

from workloads import Wrong

from . import checkers as check
from .checkers import Life, Message, Write, amounts, edits

# One after the other; two at once; one without an answer; and one that overwrites.
WRITES = {0: Write(0, 1), 1: Write(2, 3), 2: Write(4, 6), 3: Write(5, 7), 4: Write(8), 5: Write(10, 11, overwrites=True)}


def collections_after(trail: list[int]) -> dict[str, Any]:
    fields: dict[str, int] = {}
    for number in trail:
        added, removed = edits(number)
        fields.update((name, number) for name in added)
        for name in removed:
            fields.pop(name, None)
    return {
        "LLEN": len(trail),
        "XLEN": len(trail),
        "HLEN": len(fields),
        "SCARD": len(fields),
        "ZCARD": len(fields),
        "HKEYS": sorted(fields),
        "SMEMBERS": sorted(fields),
        "HGETALL": [word for name in sorted(fields) for word in (name, str(fields[name]))],
        "ZRANGE": [word for name in sorted(sorted(fields), key=fields.__getitem__) for word in (name, str(fields[name]))],
        "XRANGE": [[f"{number}-0", ["number", str(number)]] for number in trail],
    }


class Controls(unittest.TestCase):
    def objects(self, words: str, checker: Callable[..., object], *arguments: object) -> None:
        self.assertRaisesRegex(Wrong, words, checker, *arguments)

    def test_a_trail_lacks_no_acknowledged_write(self) -> None:
        check.check_trail([0, 1, 2, 3], WRITES, 9)
        check.check_trail([0, 1, 3, 2, 4], WRITES, 9)
        self.objects("lost", check.check_trail, [0, 1, 2], WRITES, 9)
        self.objects("lost", check.check_trail, [], WRITES, 9)

    def test_a_retried_write_counts_once(self) -> None:
        self.objects("twice", check.check_trail, [0, 1, 2, 3, 3], WRITES, 9)

    def test_a_trail_has_only_what_was_sent_and_in_order(self) -> None:
        self.objects("never sent", check.check_trail, [0, 1, 2, 3, 9], WRITES, 9)
        self.objects("stands after", check.check_trail, [1, 0, 2, 3], WRITES, 9)

    def test_an_overwrite_excuses_only_earlier_writes(self) -> None:
        check.check_trail([5], WRITES, 20)
        self.objects("lost", check.check_trail, [5], WRITES | {6: Write(12, 13)}, 20)
        self.objects("lost", check.check_trail, [0, 1, 2, 3], WRITES, 20)

    def test_a_loss_leaves_a_former_state_with_all_old_writes(self) -> None:
        check.check_trail([0], WRITES, 1.5)
        check.check_trail([0, 1], WRITES, 1.5)
        self.objects("lost", check.check_trail, [0, 2], WRITES, 1.5)
        self.objects("lost", check.check_trail, [], WRITES, 1.5)

    def test_money_is_conserved_and_follows_the_trail(self) -> None:
        balances = [first + second for first, second in zip(amounts(1), amounts(2), strict=True)]
        check.check_money([1, 2], balances)
        self.objects("not conserved", check.check_money, [1, 2], amounts(1)[:1] + balances[1:])
        self.objects("the balances are", check.check_money, [1, 2], amounts(1))

    def test_each_view_of_a_collection_follows_the_trail(self) -> None:
        trail = list(range(60))
        whole, older = collections_after(trail), collections_after(trail[:30])
        check.check_collections(trail, whole)
        for command in whole:
            self.objects(command, check.check_collections, trail, whole | {command: older[command]})
        self.objects("HKEYS", check.check_collections, trail, whole | {"HKEYS": whole["HKEYS"][25:]})

    def test_a_history_is_complete_and_in_order(self) -> None:
        first, second, third = [1], [1, 2], [1, 2, 3]
        check.check_history(third, [first, second, third])
        for updates in [first, third], [first, second], [second, first, third], [first, second, second, third]:
            self.objects("of the history", check.check_history, third, updates)

    def test_an_ended_key_stays_gone(self) -> None:
        check.check_life(Life(0, 2, 4), True, 3, 5)
        check.check_life(Life(0, 2, math.inf), True, 5, 6)
        self.objects("is back", check.check_life, Life(0, 2, 4), True, 5, 6)

    def test_a_key_stays_until_its_end(self) -> None:
        check.check_life(Life(0, 2, 4), False, 1, 3)
        self.objects("lost", check.check_life, Life(0, 2, 4), False, 1, 1.5)
        self.objects("lost", check.check_life, Life(0), False, 5, 6)

    def test_no_message_is_delivered_after_its_ack(self) -> None:
        messages = {1: Message(0, 2, is_ack_sent=True)}
        check.check_delivery(1, messages, 1)
        self.objects("after its ack", check.check_delivery, 1, messages, 3)
        self.objects("never published", check.check_delivery, 2, messages, 1)

    def test_no_message_is_lost(self) -> None:
        check.check_drained({1: Message(0, is_ack_sent=True), 2: Message()})
        self.objects("lost", check.check_drained, {1: Message(0)})

    def test_a_limit_admits_no_hit_too_many(self) -> None:
        check.check_limit([0, 1], 2)
        self.objects("admitted", check.check_limit, [0, 1, 2], 2)

    def test_only_a_loss_excuses_damage(self) -> None:
        line = "damaged: hash {collections0}h: a page is missing"
        self.assertEqual(check.check_damage(0, "checked: 3; damaged: 0", False), [])
        self.assertEqual(check.check_damage(65, f"{line}\n1 key damaged", True), [line])
        for answer in (65, line, False), (1, "no quorum", True), (65, "no key is named", True):
            self.objects("exits with", check.check_damage, *answer)

    def test_only_an_outage_excuses_failures(self) -> None:
        check.check_failures({"TIMEOUT": 2}, 1, 2)
        self.objects("failed", check.check_failures, {"TIMEOUT": 3}, 1, 2)
        self.objects("failed", check.check_failures, {"TIMEOUT": 1}, 0, 2)

    def test_no_load_idles(self) -> None:
        check.check_reached({"reads": 1}, ["reads"])
        self.objects("reads, writes", check.check_reached, {"reads": 0}, ["reads", "writes"])
