"""A cluster of three processes under load: what the long checks have in common."""
import collections
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import socket
import ssl
import subprocess
import threading
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parent.parent
WRITERS = 4
START_TIMEOUT_S = 120
REQUEST_TIMEOUT_S = 10

# Below the ephemeral range, where any connection could take the port of a node that is down.
PORTS = (12_000 + at % 18_000 for at in itertools.count(os.getpid() * 97))


def say(*words):
    print(time.strftime("%H:%M:%S"), *words, flush=True)


def build(source, target):
    """The binary that a source tree comes to."""
    command = ["cargo", "build", "--quiet", "--package", "peer-ring-cli", "--target-dir", str(target)]
    subprocess.run(command, cwd=source, check=True)
    return target / "debug" / "peer-ring"


def is_free(port):
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def free_ports(count):
    """Ports that nobody listens on, and that no earlier call has returned."""
    return list(itertools.islice(filter(is_free, PORTS), count))


def secured(folder, mode):
    """The settings for TLS on every port, and for users, with the files in this folder."""
    files = {"certificate": "node.pem", "key": "node.key", "authority": "authority.pem"}
    tls = {"peers": mode, "resp": mode, "http": mode} | {it: str(folder / files[it]) for it in files}
    return {"tls": tls, "users": {"file": str(folder / "users")}}


class Node:
    """A node's place, with whatever binary runs there."""

    def __init__(self, folder, name, ports):
        self.name, (self.peers, self.resp, self.http) = name, ports
        self.folder = folder / name
        self.process: Any = None
        # The file of the authority, if the node speaks TLS.
        self.trusts = None
        self.folder.mkdir()

    def start(self, binary, wire_max, members, **more):
        listen = {"peers": self.peers, "resp": self.resp, "http": self.http}
        config = {
            "cluster": "ci",
            "node": {"name": self.name},
            "listen": {front: f"127.0.0.1:{port}" for front, port in listen.items()},
            "discovery": {"static": {"members": members}},
            "data": {"directory": str(self.folder / "data")},
            **more,
        }
        self.trusts = more.get("tls", {}).get("authority")
        if wire_max:
            config["links"] = {"wire_max": wire_max}
        file = self.folder / "node.yml"
        file.write_text(json.dumps(config))
        # A node takes each PEER_RING_ variable for a field of its configuration.
        variables = {name: value for name, value in os.environ.items() if not name.startswith("PEER_RING_")}
        with open(self.folder / "log", "ab") as log:
            command = [binary, "node", "--config", file]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=variables)

    def connect(self, port, timeout_s, is_secured):
        connection = socket.create_connection(("127.0.0.1", port), timeout_s)
        if not is_secured:
            return connection
        return ssl.create_default_context(cafile=self.trusts).wrap_socket(connection, server_hostname="localhost")

    def until(self, path):
        """Waits until the node answers a question with yes."""
        end, answer = time.monotonic() + START_TIMEOUT_S, None
        while time.monotonic() < end:
            try:
                client = http.client.HTTPConnection("127.0.0.1", self.http)
                client.sock = self.connect(self.http, 5, is_secured=self.trusts)
                client.request("GET", path)
                response = client.getresponse()
                answer = response.read().decode()
                if response.status == 200:
                    return
            except (OSError, http.client.HTTPException) as error:
                answer = error
            if self.process.poll() is not None:
                answer = f"it has ended with {self.process.returncode}"
                break
            time.sleep(0.1)
        log = "".join((self.folder / "log").read_text(errors="replace").splitlines(True)[-20:])
        raise SystemExit(f"{self.name}: no yes to {path}: {answer}; its log ends:\n{log}")

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(60)


@contextlib.contextmanager
def cluster_of(count, folder):
    """The places of so many nodes, and how each is told of the others; all are killed in the end."""
    ports = free_ports(3 * count)
    places = enumerate(zip(ports[::3], ports[1::3], ports[2::3]), 1)
    nodes = [Node(folder, f"n{at}", of_node) for at, of_node in places]
    try:
        yield nodes, [{"name": node.name, "address": f"127.0.0.1:{node.peers}"} for node in nodes]
    finally:
        for node in nodes:
            if node.process:
                node.process.kill()
                node.process.wait()


@contextlib.contextmanager
def running(commands):
    processes = [subprocess.Popen(it, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for it in commands]
    try:
        yield processes
    finally:
        for process in processes:
            process.kill()
            process.wait()


class Client:
    """Speaks the Redis protocol with one node after the other: with the next when one closes."""

    def __init__(self, nodes, first, login=None):
        """With a user and its password as `login`, it also speaks TLS."""
        self.nodes, self.at, self.file, self.login = nodes, first, None, login

    def ask(self, *words):
        """The reply, whose first byte is its kind."""
        return self.ask_all([words])[0]

    def ask_all(self, requests):
        """The replies to requests that are sent at once; what no node answers is an error."""
        packed = "".join(
            f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
            for words in requests
        )
        end, error = time.monotonic() + REQUEST_TIMEOUT_S, None
        while time.monotonic() < end:
            try:
                if not self.file:
                    node = self.nodes[self.at % len(self.nodes)]
                    self.file = node.connect(node.resp, REQUEST_TIMEOUT_S, self.login).makefile("rwb")
                    if self.login:
                        self.file.write("AUTH {} {}\r\n".format(*self.login).encode())
                        self.file.flush()
                        self.reply()
                self.file.write(packed.encode())
                self.file.flush()
                return [self.reply() for _ in requests]
            except OSError as closed:
                error = closed
            self.file, self.at = None, self.at + 1
            time.sleep(0.01)
        return [f"-nobody answered: {error}"] * len(requests)

    def reply(self):
        line = self.file.readline().decode().rstrip()
        if not line:
            raise ConnectionError("closed")
        if line.startswith("$") and line != "$-1":
            return "$" + self.file.readline().decode().rstrip()
        return line


class Load:
    """Writers of unique keys, who remember what was acknowledged."""

    def __init__(self, nodes, prefix="", login=None):
        self.nodes, self.prefix, self.login, self.is_over = nodes, prefix, login, False
        self.acknowledged = [[] for _ in range(WRITERS)]
        self.requests, self.failures = 0, collections.Counter()
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self.write, args=(at,)) for at in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def write(self, writer):
        client, number = Client(self.nodes, writer, self.login), 0
        while not self.is_over:
            number += 1
            reply = client.ask("SET", f"{self.prefix}{writer}:{number}", str(number))
            with self.lock:
                self.requests += 1
                if reply.startswith("-"):
                    self.failures[reply[:100]] += 1
                else:
                    self.acknowledged[writer].append(number)
            time.sleep(0.002)

    def take(self):
        """What was counted since it was asked last."""
        with self.lock:
            taken = self.requests, self.failures
            self.requests, self.failures = 0, collections.Counter()
        return taken

    def lost(self):
        """How many acknowledged writes cannot be read."""
        client, lost = Client(self.nodes, 0, self.login), 0
        for writer, numbers in enumerate(self.acknowledged):
            with self.lock:
                numbers = list(numbers)
            for at in range(0, len(numbers), 100):
                part = numbers[at : at + 100]
                replies = client.ask_all([("GET", f"{self.prefix}{writer}:{number}") for number in part])
                lost += sum(reply != f"${number}" for reply, number in zip(replies, part))
        return lost

    def end(self):
        self.is_over = True
        for thread in self.threads:
            thread.join()
