"""Caches, locks and rate limiters of Python, through the second and third of three nodes. The first may die.

Each program runs in rounds for some seconds, all at once.
"""
import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import django
import flask
import flask_limiter
import limits
import redis
from django.conf import settings
from dogpile.cache import make_region

URLS = [f"redis://127.0.0.1:{port}" for port in sys.argv[2:]]
CACHES = {"default": "django.core.cache.backends.redis.RedisCache", "django_redis": "django_redis.cache.RedisCache"}
settings.configure(
    SECRET_KEY="secret",
    CACHES={name: {"BACKEND": it, "LOCATION": f"{URLS[0]}/{at + 1}"} for at, (name, it) in enumerate(CACHES.items())},
)
django.setup()
from django.contrib.sessions.backends.cache import SessionStore  # noqa: E402
from django.core.cache import caches  # noqa: E402

CLIENTS = [redis.Redis.from_url(url) for url in URLS]


def at_both_nodes(work):
    with ThreadPoolExecutor() as threads:
        return list(threads.map(work, [0, 1, 0, 1]))


def redis_py_lock(name):
    def count(node):
        with CLIENTS[node].lock(f"{name}:lock", timeout=10, sleep=0.005) as lock:
            CLIENTS[node].set(name, int(CLIENTS[node].get(name) or 0) + 1)
            assert lock.extend(5) and lock.owned()

    at_both_nodes(count)
    assert CLIENTS[0].get(name) == b"4"


def check_cache(cache, name):
    assert cache.add(name, 1, 60) and not cache.add(name, 2)
    assert cache.incr(name, 5) == 6 and cache.touch(name, 100)
    many = {f"{name}:{at}": [at] for at in range(3)}
    cache.set_many(many, 60)
    assert cache.get_many(many) == many
    cache.delete_many(many)
    assert cache.get_or_set(f"{name}:0", "again") == "again"


def django_cache(name):
    check_cache(caches["default"], name)


def django_sessions(name):
    session = SessionStore()
    session["user"] = name
    session.create()
    session.cycle_key()
    key = session.session_key
    assert SessionStore(key)["user"] == name
    session.flush()
    assert not SessionStore().exists(key)


def django_redis(name):
    cache = caches["django_redis"]
    check_cache(cache, name)
    with cache.lock(f"{name}:lock", timeout=10):
        assert 90 < cache.ttl(name) <= 100 and cache.persist(name)


def dogpile_cache(name):
    made = []

    def get(node):
        arguments = {"connection_pool": CLIENTS[node].connection_pool, "distributed_lock": True, "lock_sleep": 0.005}
        region = make_region().configure("dogpile.cache.redis", arguments={**arguments, "thread_local_lock": False})
        return region.get_or_create(name, lambda: made.append(node) or "value")

    assert at_both_nodes(get) == ["value"] * 4 and len(made) == 1, made


def site(url):
    app = flask.Flask("site")
    limiter = flask_limiter.Limiter(lambda: flask.request.args["user"], app=app, storage_uri=url)
    app.route("/")(limiter.limit("3 per minute")(lambda: "hello"))
    return app, limiter


SITES = [site(url) for url in URLS]
STRATEGIES = [limits.strategies.FixedWindowRateLimiter, limits.strategies.MovingWindowRateLimiter]
WINDOWS = [[strategy(limits.storage.storage_from_string(url)) for url in URLS] for strategy in STRATEGIES]


def flask_limiter_(name):
    statuses = at_both_nodes(lambda node: SITES[node][0].test_client().get(f"/?user={name}").status_code)
    assert sorted(statuses) == [200, 200, 200, 429], statuses


def limits_(name):
    limit = limits.parse("2/minute")
    for kind, windows in enumerate(WINDOWS):
        assert sum(at_both_nodes(lambda node: windows[node].hit(limit, name, kind))) == 2
        assert windows[0].get_window_stats(limit, name, kind).remaining == 0
        windows[1].clear(limit, name, kind)
        assert windows[0].hit(limit, name, kind)


def rounds(program):
    for round in itertools.count(1):
        program(f"{program.__name__}:{round}")
        if is_over.is_set():
            return f"{program.__name__.strip('_')}: {round}"


PROGRAMS = [redis_py_lock, django_cache, django_sessions, django_redis, dogpile_cache, flask_limiter_, limits_]
is_over = threading.Event()
with ThreadPoolExecutor(len(PROGRAMS)) as threads:
    print("running", flush=True)
    results = threads.map(rounds, PROGRAMS)
    time.sleep(5)
    is_over.set()
    print("rounds while a node died:", ", ".join(results))
