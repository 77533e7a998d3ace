// socket.io's Redis adapters and graphql-redis-subscriptions, through the second and third of three nodes. The
// first may die. Each program runs in rounds for some seconds, all at once.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const http = require("node:http");
const { createAdapter, createShardedAdapter } = require("@socket.io/redis-adapter");
const { buildSchema, parse, subscribe } = require("graphql");
const { RedisPubSub } = require("graphql-redis-subscriptions");
const Redis = require("ioredis");
const { createClient } = require("redis");
const { Server } = require("socket.io");
const { io: connect } = require("socket.io-client");

const ports = process.argv.slice(3).map(Number);

// A server at each node, and a client of each server in the same room.
async function sockets(adapterAt) {
  const ends = [];
  for (const port of ports) {
    const site = http.createServer().listen(0, "127.0.0.1");
    await once(site, "listening");
    const server = new Server(site, { adapter: await adapterAt(port) });
    server.on("connection", (socket) => socket.join("room"));
    const client = connect(`http://127.0.0.1:${site.address().port}`, { transports: ["websocket"] });
    client.on("question", (number, answer) => answer(number + port));
    await once(client, "connect");
    ends.push({ server, client });
  }
  // An adapter does not wait for its subscriptions.
  while ((await ends[0].server.fetchSockets()).length < 2) await new Promise((wake) => setTimeout(wake, 50));
  await new Promise((wake) => setTimeout(wake, 500));
  return async (round) => {
    const [{ server }, { client }] = round % 2 ? ends : [ends[1], ends[0]];
    const news = once(client, "news");
    server.to("room").emit("news", round, Buffer.from([0, 255]));
    assert.deepEqual(await news, [round, Buffer.from([0, 255])]);
    assert.equal((await server.in("room").fetchSockets()).length, 2);
    const answers = await server.timeout(10_000).emitWithAck("question", round);
    assert.deepEqual(answers.sort(), ports.map((port) => round + port).sort());
  };
}

async function graphql() {
  const [from, to] = ports.map((port) => new RedisPubSub({ publisher: new Redis(port), subscriber: new Redis(port) }));
  const schema = buildSchema("type Query { none: Int } type Subscription { sold(shop: Int): Int }");
  const rootValue = { sold: ({ shop }) => to.asyncIterator(`sold.${shop}.*`, { pattern: true }) };
  return async (round) => {
    const results = await subscribe({ schema, rootValue, document: parse(`subscription { sold(shop: ${round}) }`) });
    // The first read subscribes, and does not tell when that is done.
    let first = null;
    results.next().then((result) => (first = result));
    while (!first) await from.publish(`sold.${round}.tea`, { sold: 0 });
    for (const sold of [1, 2, 3]) await from.publish(`sold.${round}.tea`, { sold });
    const all = [];
    while (all.at(-1) !== 3) all.push((await results.next()).value.data.sold);
    assert.deepEqual(all.filter(Boolean), [1, 2, 3]);
    await results.return();
  };
}

async function main() {
  const nodeRedis = (port) => createClient({ socket: { host: "127.0.0.1", port } }).connect();
  const programs = {
    "socket.io": await sockets((port) => createAdapter(new Redis(port), new Redis(port))),
    "socket.io, sharded": await sockets(async (port) =>
      createShardedAdapter(await nodeRedis(port), await nodeRedis(port), { channelPrefix: "sharded" }),
    ),
    "graphql-redis-subscriptions": await graphql(),
  };
  console.log("all are connected");
  const end = Date.now() + 5_000;
  const run = async ([name, program]) => {
    let round = 0;
    while (Date.now() < end) await program(++round);
    return `${name}: ${round} rounds`;
  };
  console.log((await Promise.all(Object.entries(programs).map(run))).join(", "));
  process.exit(0);
}

main();
