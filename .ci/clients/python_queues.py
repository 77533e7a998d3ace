"""Job queues of Python, through the second and third of three nodes. The first may die.

Producers use one node, and workers the other. Each program runs in rounds for some seconds, all at once.
"""
import asyncio
import contextlib
import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import arq
import arq.worker
import celery
import celery.contrib.testing.worker
import dramatiq
import dramatiq.brokers.redis
import huey
import redis
from channels_redis.pubsub import RedisPubSubChannelLayer

PORTS = [int(port) for port in sys.argv[2:]]
URLS = [f"redis://127.0.0.1:{port}" for port in PORTS]
PATIENCE_S = 20


def rounds(play):
    for number in itertools.count(1):
        play(number)
        if is_over.is_set():
            return number


def until(holds):
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.01)


def add_two(one, other):
    return one + other


def add_all(numbers):
    return sum(numbers)


def celery_():
    def app(url):
        made = celery.Celery("jobs", broker=url, backend=url, set_as_current=False)
        made.conf.update(task_acks_late=True, broker_connection_retry_on_startup=True)
        made.task(name="add", shared=False)(add_two)
        made.task(name="total", shared=False)(add_all)
        return made

    producer, consumer = map(app, URLS)
    add, total = producer.tasks["add"], producer.tasks["total"]

    def play(number):
        assert add.apply_async((number, 1), priority=number % 10).get(PATIENCE_S) == number + 1
        assert celery.chord([add.s(1, 2), add.s(3, number)], app=producer)(total.s()).get(PATIENCE_S) == number + 6

    with celery.contrib.testing.worker.start_worker(consumer, perform_ping_check=False, shutdown_timeout=PATIENCE_S):
        ready.wait()
        return rounds(play)


def dramatiq_():
    options = {"namespace": "{dramatiq}", "maintenance_chance": 100_000, "heartbeat_timeout": 1_000}
    producer, consumer = [dramatiq.brokers.redis.RedisBroker(url=url, **options) for url in URLS]
    tries = []

    def job(number):
        tries.append(number)
        assert tries.count(number) > 1, "it succeeds when it is tried again"

    send, _ = [dramatiq.actor(job, broker=it, min_backoff=10, max_backoff=20).send for it in (producer, consumer)]
    consumer.logger.disabled = True
    worker = dramatiq.Worker(consumer, worker_threads=2, worker_timeout=50)
    # A worker that has died is cleaned up after, by a script that lists keys.
    client = redis.Redis(port=PORTS[0])
    client.zadd("{dramatiq}:__heartbeats__", {"dead": 1})
    worker.start()
    ready.wait()
    try:
        count = rounds(lambda number: (send(number), until(lambda: tries.count(number) >= 2)))
        until(lambda: send(0) and client.zscore("{dramatiq}:__heartbeats__", "dead") is None)
        return count
    finally:
        worker.stop()


def huey_():
    def app(url):
        made = huey.PriorityRedisHuey("jobs", url=url)
        return made, made.task(name="double")(lambda number: 2 * number)

    (_, double), (consumer, _) = map(app, URLS)

    def play(number):
        results = [double(number, priority=1), double.schedule((number + 1,), delay=0.01)]
        while len(consumer.all_results()) < 2:
            for task in consumer.read_schedule():
                consumer.enqueue(task)
            if consumer.pending_count():
                consumer.execute(consumer.dequeue())
        assert [it.get() for it in results] == [2 * number, 2 * number + 2]

    ready.wait()
    return rounds(play)


def arq_():
    async def double(_, number):
        return 2 * number

    async def main():
        producer, consumer = [arq.connections.RedisSettings(port=port) for port in PORTS]
        pool = await arq.create_pool(producer, default_queue_name="{arq}")
        options = {"queue_name": "{arq}", "poll_delay": 0.01, "handle_signals": False}
        worker = arq.worker.Worker([arq.func(double, name="double")], redis_settings=consumer, **options)
        working = asyncio.create_task(worker.async_run())
        for number in itertools.count(1):
            job = await pool.enqueue_job("double", number, _job_id=f"{{arq}}{number}")
            assert await job.result(PATIENCE_S, poll_delay=0.01) == 2 * number
            if is_over.is_set():
                working.cancel()
                return number

    ready.wait()
    return asyncio.run(main())


def channels_redis():
    async def main():
        sender, receiver = [RedisPubSubChannelLayer([url]) for url in URLS]
        channel = await receiver.new_channel()
        await receiver.group_add("room", channel)
        # The layer does not wait for its subscriptions.
        while len(redis.Redis(port=PORTS[0]).pubsub_channels("*asgi*")) < 2:
            await asyncio.sleep(0.01)
        for number in itertools.count(1):
            for send, to in [(sender.send, channel), (sender.group_send, "room")]:
                await send(to, {"type": "chat", "number": number})
                assert (await asyncio.wait_for(receiver.receive(channel), PATIENCE_S))["number"] == number
            if is_over.is_set():
                return number

    ready.wait()
    return asyncio.run(main())


PROGRAMS = [celery_, dramatiq_, huey_, arq_, channels_redis]
is_over, ready = threading.Event(), threading.Barrier(len(PROGRAMS) + 1, timeout=PATIENCE_S)
dramatiq.get_logger("dramatiq").setLevel("CRITICAL")
with ThreadPoolExecutor(len(PROGRAMS)) as threads:
    results = [threads.submit(program) for program in PROGRAMS]
    with contextlib.suppress(threading.BrokenBarrierError):
        ready.wait()
    print("running", file=sys.__stdout__, flush=True)
    time.sleep(5)
    is_over.set()
errors = [it.exception() for it in results if it.exception()]
if errors:
    raise ExceptionGroup("programs have failed", errors)
counts = [f"{program.__name__.strip('_')}: {it.result()}" for program, it in zip(PROGRAMS, results)]
print("rounds while a node died:", ", ".join(counts))
