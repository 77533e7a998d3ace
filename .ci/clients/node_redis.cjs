// What a program does with node-redis, through the ports of three nodes, of which the first may die.
const assert = require("node:assert/strict");
const { createClient } = require("redis");

const [second, third] = process.argv.slice(3).map((port) =>
  createClient({ url: `redis://127.0.0.1:${port}` }).on("error", () => {}),
);

async function main() {
  await Promise.all([second.connect(), third.connect()]);
  assert.equal(await second.set("greeting", "hello", { EX: 100 }), "OK");
  assert.equal(await third.get("greeting"), "hello");
  assert.equal(await second.del("greeting"), 1);
  const numbers = Array.from({ length: 2_000 }, (_, number) => String(number));
  await Promise.all(numbers.map((number) => second.set(`scan:${number}`, number)));
  const found = new Set();
  for await (const keys of third.scanIterator({ MATCH: "scan:*", COUNT: 100 })) {
    keys.forEach((key) => found.add(key));
  }
  assert.equal(found.size, numbers.length);
  await assert.rejects(second.sendCommand(["GET"]), /wrong number of arguments/);
  console.log("writing");
  const end = Date.now() + 4_000;
  let written = 0;
  while (Date.now() < end) {
    written += 1;
    await second.set("late", String(written));
    assert.equal(await third.get("late"), String(written));
  }
  assert.equal(await second.del(numbers.map((number) => `scan:${number}`)), numbers.length);
  console.log(`node-redis: ${written} writes while a node died`);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
