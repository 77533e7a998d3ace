"""The faults of a soak. Each begins with a healed cluster under load, and ends with all nodes started."""

import collections
import functools
import itertools
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import time
import urllib.request
from collections.abc import Callable, Sequence
from typing import Any

from cluster import START_TIMEOUT_S, Node, say
from workloads import Wrong

from .checkers import check_damage
from .loads import Mix

# How long a node is away: too short to be suspected, and long enough.
ABSENCES_S = (0.3, 3)
# How long the load runs to put one node's copies ahead of another's.
LAG_S = 1.5
FRAME_HEADER_BYTES = 24


class Cluster:
    """The nodes, and what an operator or an accident does to them. All choices come from the seed."""

    def __init__(self, nodes: Sequence[Node], members: object, binary: str, seed: int) -> None:
        self.nodes, self.members, self.binary = nodes, members, binary
        self.draw, self.mix = random.Random(seed), Mix(nodes, seed)
        self.partitions, self.n = 16, 3
        self.reached: collections.Counter[str] = collections.Counter()
        # One node always has its values on disk. The others draw that at each start.
        self.on_disk = self.draw.choice(nodes)
        # The node of which there is a snapshot.
        self.copied = nodes[0]

    def start(self, *nodes: Node) -> None:
        for node in nodes:
            data: dict[str, Any] = {"directory": str(node.folder / "data")}
            data["durability"] = self.draw.choice(["interval", "always"])
            if self.draw.random() < 0.5 or node is self.on_disk:
                data["cache_bytes_max"] = 64 * 1024
            settings = {"ring": {"partitions": 16}, "namespaces": {"default": {"history_ms": 86_400_000}}}
            own = {"name": node.name, "threads": 1 + self.nodes.index(node) % 2}
            node.start(self.binary, None, self.members, node=own, data=data, **settings)

    def kill(self, *nodes: Node) -> None:
        for node in nodes:
            process(node).kill()
        for node in nodes:
            process(node).wait()

    def pick(self, count: int) -> list[Node]:
        nodes = self.draw.sample(self.nodes, count)
        say("  of", *(node.name for node in nodes))
        return nodes

    def heal(self, nodes: Sequence[Node] = ()) -> None:
        for path in "/readyz", "/v1/replicated":
            for node in nodes or self.nodes:
                node.until(path)
        for node in nodes or self.nodes:
            with urllib.request.urlopen(f"http://127.0.0.1:{node.http}/metrics", timeout=START_TIMEOUT_S) as metrics:
                has_loaded = re.search(r"^peer_ring_cache_loads_total\S* [1-9]", metrics.read().decode(), re.MULTILINE)
            self.reached["values on disk"] += bool(has_loaded)

    def command(self, node: Node, *words: object) -> tuple[int, str]:
        line = [self.binary, *map(str, words), "--address", f"127.0.0.1:{node.http}"]
        done = subprocess.run(
            line, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=START_TIMEOUT_S
        )
        return done.returncode, done.stdout

    def order(self, node: Node, *words: object) -> None:
        """Repeats an order while it is refused, as it is during another change or before a lost node counts as down."""
        say("  peer-ring", *words)
        end = time.monotonic() + START_TIMEOUT_S
        while (answer := self.command(node, *words))[0]:
            if time.monotonic() > end:
                raise Wrong(f"{node.name} refuses {words}: {answer[1]}")
            time.sleep(0.3)

    def check(self, node: Node, is_after_loss: bool) -> list[str]:
        """A suspect key fails the check, unless a majority was lost. Even then it excuses no wrong reply."""
        return check_damage(*self.command(node, "check", *["--accept"] * is_after_loss), is_after_loss)

    def snapshot(self) -> None:
        """Copies the directory of the next node to be rolled back, as a snapshot of its disk would."""
        self.copied = node = self.draw.choice(self.nodes)
        shutil.rmtree(node.folder / "copy", ignore_errors=True)
        process(node).send_signal(signal.SIGSTOP)
        os.waitpid(process(node).pid, os.WUNTRACED)
        shutil.copytree(node.folder / "data", node.folder / "copy")
        process(node).send_signal(signal.SIGCONT)


def process(node: Node) -> subprocess.Popen[bytes]:
    assert isinstance(node.process, subprocess.Popen), "every node is started before the first fault"
    return node.process


def kill(cluster: Cluster) -> None:
    [node] = cluster.pick(1)
    cluster.kill(node)
    time.sleep(cluster.draw.choice(ABSENCES_S))
    cluster.start(node)


def pause(cluster: Cluster) -> None:
    [node] = cluster.pick(1)
    process(node).send_signal(signal.SIGSTOP)
    time.sleep(cluster.draw.choice(ABSENCES_S))
    process(node).send_signal(signal.SIGCONT)


def restart(cluster: Cluster) -> None:
    [node] = cluster.pick(1)
    node.until("/safe-to-stop")
    node.stop()
    cluster.start(node)


def kill_all(cluster: Cluster) -> None:
    cluster.kill(*cluster.nodes)
    cluster.start(*cluster.nodes)


def late_boot(cluster: Cluster, harm: Callable[[Node], None] = lambda _: None) -> None:
    """One node misses some writes, and all are killed. Of those that have the writes, one is harmed and one boots late."""
    stale, harmed, late = cluster.pick(3)
    cluster.kill(stale)
    time.sleep(LAG_S)
    cluster.kill(*cluster.nodes)
    harm(harmed)
    cluster.start(*(node for node in cluster.nodes if node is not late))
    time.sleep(2 * LAG_S)
    cluster.start(late)


def flip_bit(cluster: Cluster) -> None:
    """Flips a bit in one of a log's last frames, but not the very last: that counts as a torn tail."""
    frame, byte, bit = cluster.draw.random(), cluster.draw.random(), cluster.draw.randrange(8)

    def flip(node: Node) -> None:
        log: pathlib.Path = max(node.folder.glob("data/records/*.log"), key=lambda it: it.stat().st_size)
        content, starts = bytearray(log.read_bytes()), [1]
        while 0 < (length := int.from_bytes(content[starts[-1] : starts[-1] + 8], "little")) <= len(content) - starts[-1]:
            starts.append(starts[-1] + FRAME_HEADER_BYTES + length)
        if not (frames := list(itertools.pairwise(starts))[-50:-2]):
            raise Wrong(f"{log} has too few frames to flip a bit")
        start, end = frames[int(frame * len(frames))]
        content[start + int(byte * (end - start))] ^= 1 << bit
        log.write_bytes(content)

    late_boot(cluster, flip)


def roll_back(cluster: Cluster) -> None:
    """One node gets its earlier files back in place, and starts together with one that has missed the last writes."""
    node = cluster.copied
    stale = cluster.draw.choice([it for it in cluster.nodes if it is not node])
    say("  of", node.name, "beside", stale.name)
    cluster.kill(stale)
    time.sleep(LAG_S)
    cluster.kill(node)
    # The folders stay, since a node notices a new one.
    for file in [it for it in (node.folder / "data").rglob("*") if it.is_file()]:
        file.unlink()
    shutil.copytree(node.folder / "copy", node.folder / "data", dirs_exist_ok=True)
    cluster.start(node, stale)


def lose_disk(cluster: Cluster) -> None:
    [node] = cluster.pick(1)
    cluster.kill(node)
    shutil.rmtree(node.folder / "data")
    cluster.start(node)


def change_partitions(cluster: Cluster) -> None:
    cluster.partitions = cluster.draw.choice([it for it in (8, 16, 32) if it != cluster.partitions])
    change(cluster, "ring", "apply", "--partitions", cluster.partitions)


def change_n(cluster: Cluster) -> None:
    cluster.n = {3: 4, 4: 3}[cluster.n]
    change(cluster, "namespace", "set", "default", "-n", cluster.n, "--no-wait")


def change(cluster: Cluster, *words: object) -> None:
    """Half of the changes meet a kill."""
    cluster.order(cluster.draw.choice(cluster.nodes), *words)
    if cluster.draw.random() < 0.5:
        time.sleep(cluster.draw.random())
        kill(cluster)


def recover(cluster: Cluster, is_catching_up: bool = False, keeps_disks: bool = False) -> None:
    """Half of the machines are lost, and return after `ring recover`. What all owners had before must survive."""
    survivor, other, *lost = cluster.pick(len(cluster.nodes))
    cluster.mix.stop()
    cluster.heal()
    since = time.monotonic()
    cluster.mix.start()
    if is_catching_up:
        cluster.kill(survivor)
        time.sleep(2 * LAG_S)
        cluster.start(survivor)
        survivor.until("/readyz")
    time.sleep(cluster.draw.uniform(0, 0.3 if is_catching_up else LAG_S))
    cluster.kill(*lost)
    cluster.mix.stop()
    cluster.order(other, "ring", "recover", "--yes", "--lost", *(node.name for node in lost))
    cluster.heal([survivor, other])
    if damaged := cluster.check(other, is_after_loss=True):
        say("\n".join(damaged))
        cluster.reached["damage after a loss"] += len(damaged)
        cluster.order(other, "check", "--repair")
    cluster.mix.accept_loss(since, "\n".join(damaged))
    cluster.mix.start()
    for node in () if keeps_disks else lost:
        shutil.rmtree(node.folder / "data")
    cluster.start(*lost)
    cluster.heal()
    cluster.snapshot()


# These leave every partition a majority.
MILD = {"kill": kill, "pause": pause, "restart": restart}
FAULTS: dict[str, Callable[[Cluster], None]] = {
    **MILD,
    "kill-all": kill_all,
    "late-boot": late_boot,
    "flip-bit": flip_bit,
    "roll-back": roll_back,
    "lose-disk": lose_disk,
    "partitions": change_partitions,
    "n": change_n,
    "recover-amid-repair": functools.partial(recover, is_catching_up=True),
    "recover-and-return": functools.partial(recover, keeps_disks=True),
}
