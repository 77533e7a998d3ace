"""Servers to measure: ours, redis-server and etcd, each started for the length of a `with`."""
import collections
import contextlib
import pathlib
import socket
import subprocess
import tempfile
import time

from cluster import START_TIMEOUT_S, cluster_of, free_ports

# `ports` are those that take clients.
Servers = collections.namedtuple("Servers", "processes ports")


def cpu_s(processes):
    """Their CPU time so far. Linux numbers a process's clock so; /proc has only hundredths of a second."""
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in processes)


def measured(processes, work):
    """Commands a second, and microseconds of CPU for each. `work` returns how many it has run."""
    cpu, start = cpu_s(processes), time.monotonic()
    count = work()
    return count / (time.monotonic() - start), (cpu_s(processes) - cpu) * 1e6 / count


def resident_bytes(process, kind="VmRSS"):
    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
    return int(status.split(f"{kind}:")[1].split()[0]) * 1024


@contextlib.contextmanager
def nodes_of(binary, count, threads=1, data=None, **more):
    """A cluster that is ready. It has a disk only if `data` has settings for one."""
    with tempfile.TemporaryDirectory() as folder, cluster_of(count, pathlib.Path(folder)) as (nodes, members):
        for node in nodes:
            disk = {} if data is None else {"directory": str(node.folder / "data"), **data}
            node.start(binary, None, members, data=disk, node={"name": node.name, "threads": threads}, **more)
        for node in nodes:
            node.until("/v1/replicated")
        yield nodes


@contextlib.contextmanager
def peer_ring(binary, count, **settings):
    with nodes_of(binary, count, **settings) as nodes:
        yield Servers([node.process for node in nodes], [node.resp for node in nodes])


@contextlib.contextmanager
def running(commands):
    processes = [subprocess.Popen(it, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for it in commands]
    try:
        yield processes
    finally:
        for process in processes:
            process.kill()
            process.wait()


def until(port, question, answer):
    """Waits until the server at `port` has `answer` in its reply to `question`."""
    end = time.monotonic() + START_TIMEOUT_S
    while time.monotonic() < end:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5) as connection:
            connection.sendall(question)
            if answer in connection.recv(1 << 16):
                return
        time.sleep(0.1)
    raise SystemExit(f"no {answer} from port {port} in {START_TIMEOUT_S} s")


@contextlib.contextmanager
def redis(replicas=0, options=()):
    """One redis-server that takes clients, and its replicas."""
    first, *others = ports = free_ports(1 + replicas)
    with tempfile.TemporaryDirectory() as folder:
        line = lambda port: [
            *f"redis-server --port {port} --bind 127.0.0.1 --dir {folder} --dbfilename {port}.rdb".split(),
            *["--save", "", "--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0"],
        ]
        lines = [[*line(first), *options]] + [[*line(port), "--replicaof", "127.0.0.1", str(first)] for port in others]
        with running(lines) as processes:
            until(first, b"PING\r\n", b"PONG")
            for port in others:
                until(port, b"INFO replication\r\n", b"master_link_status:up")
            yield Servers(processes, ports[:1])


@contextlib.contextmanager
def etcd(options=(), count=3):
    ports = free_ports(2 * count)
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    members = ",".join(f"e{at}={urls[count + at]}" for at in range(count))
    line = (
        "etcd --name e{0} --data-dir {1}/{0} --listen-client-urls {2} --advertise-client-urls {2} "
        "--listen-peer-urls {3} --initial-advertise-peer-urls {3} --initial-cluster {4}"
    )
    with tempfile.TemporaryDirectory() as folder:
        lines = [[*line.format(at, folder, urls[at], urls[count + at], members).split(), *options] for at in range(count)]
        with running(lines) as processes:
            for port in ports[:count]:
                until(port, b"GET /health HTTP/1.0\r\n\r\n", b'"health":"true"')
            yield Servers(processes, ports[:count])
