// Locks and rate limiters of Node, through the second and third of three nodes. The first may die.
// Each program runs in rounds for some seconds, all at once.
const assert = require("node:assert/strict");
const express = require("express");
const { rateLimit } = require("express-rate-limit");
const Redis = require("ioredis");
const { RedisStore } = require("rate-limit-redis");
const { RateLimiterRedis } = require("rate-limiter-flexible");
const { Mutex, Semaphore } = require("redis-semaphore");
const { default: Redlock } = require("redlock");

const clients = process.argv.slice(3).map((port) => new Redis(Number(port)));
const atBothNodes = (work) => Promise.all([0, 1, 0, 1].map(work));

// Four holders of a lock each add one to a count, with a read and then a write.
async function excludes(name, withLock) {
  const count = async (node) => clients[node].set(name, Number(await clients[node].get(name)) + 1);
  await atBothNodes((node) => withLock(clients[node], `${name}:lock`, () => count(node)));
  assert.equal(await clients[0].get(name), "4");
}

const sites = clients.map((client) => {
  const store = new RedisStore({ sendCommand: (...words) => client.call(...words) });
  const limiter = rateLimit({ limit: 3, store, keyGenerator: (request) => request.query.user });
  return express().get("/", limiter, (_, response) => response.send("hello")).listen(0, "127.0.0.1");
});

const programs = {
  redlock: (name) =>
    excludes(name, async (client, key, work) => {
      const redlock = new Redlock([client], { retryCount: -1, retryDelay: 10, retryJitter: 5 });
      const lock = await redlock.acquire([key], 10_000);
      await work();
      await (await lock.extend(10_000)).release();
    }),
  "redis-semaphore": async (name) => {
    for (const make of [(client, key) => new Mutex(client, key), (client, key) => new Semaphore(client, key, 1)]) {
      await clients[0].del(name);
      await excludes(name, async (client, key, work) => {
        const lock = make(client, key);
        await lock.acquire();
        await work();
        await lock.release();
      });
    }
  },
  "rate-limiter-flexible": async (name) => {
    const limiter = (node) => new RateLimiterRedis({ storeClient: clients[node], points: 3, duration: 60 });
    const refused = (why) => (why instanceof Error ? Promise.reject(why) : 0);
    const admitted = await atBothNodes((node) => limiter(node).consume(name).then(() => 1, refused));
    assert.deepEqual(admitted.sort(), [0, 1, 1, 1]);
    assert.equal((await limiter(0).get(name)).consumedPoints, 4);
  },
  "express-rate-limit": async (name) => {
    const get = (node) => fetch(`http://127.0.0.1:${sites[node].address().port}/?user=${name}`);
    const statuses = (await atBothNodes(get)).map((response) => response.status);
    assert.deepEqual(statuses.sort(), [200, 200, 200, 429]);
  },
};

async function main() {
  await Promise.all(clients.map((client) => client.ping()));
  console.log("running");
  const end = Date.now() + 5_000;
  const rounds = async ([name, program]) => {
    let round = 0;
    while (Date.now() < end) await program(`${name}:${++round}`);
    return `${name}: ${round}`;
  };
  console.log("rounds while a node died:", (await Promise.all(Object.entries(programs).map(rounds))).join(", "));
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
