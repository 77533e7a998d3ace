// What a program does with ioredis, through the ports of three nodes, of which the first may die.
const assert = require("node:assert/strict");
const Redis = require("ioredis");

const [second, third] = process.argv.slice(3).map((port) => new Redis(Number(port)));

async function main() {
  assert.equal(await second.set("greeting", "hello", "EX", 100), "OK");
  assert.equal(await third.get("greeting"), "hello");
  assert.equal(await second.del("greeting"), 1);
  const value = Buffer.alloc(1 << 20, "\x00\xff");
  await second.set("binary", value);
  assert.ok((await third.getBuffer("binary")).equals(value));
  const numbers = Array.from({ length: 2_000 }, (_, number) => String(number));
  const replies = await numbers
    .reduce((pipeline, number) => pipeline.set(`scan:${number}`, number), second.pipeline())
    .exec();
  assert.ok(replies.every(([error, reply]) => error === null && reply === "OK"));
  const found = new Set();
  for await (const keys of third.scanStream({ match: "scan:*", count: 100 })) {
    keys.forEach((key) => found.add(key));
  }
  assert.equal(found.size, numbers.length);
  await assert.rejects(second.call("GET"), /wrong number of arguments/);
  console.log("writing");
  const end = Date.now() + 4_000;
  let written = 0;
  while (Date.now() < end) {
    written += 1;
    await second.set("late", written);
    assert.equal(await third.get("late"), String(written));
  }
  assert.equal(await second.del(...numbers.map((number) => `scan:${number}`)), numbers.length);
  console.log(`ioredis: ${written} writes while a node died`);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
