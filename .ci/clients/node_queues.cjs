// BullMQ and bee-queue, through the second and third of three nodes. The first may die. Producers use one node, and
// workers the other. Each program runs in rounds for some seconds, both at once.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const Bee = require("bee-queue");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");

const [producer, consumer] = process.argv.slice(3).map((port) => ({ host: "127.0.0.1", port: Number(port) }));

async function bullmq() {
  const at = (connection) => ({ connection, prefix: "{bull}" });
  const [queue, events, flows] = [new Queue("jobs", at(producer)), new QueueEvents("jobs", at(producer)), new FlowProducer(at(producer))];
  const work = async (job) => {
    if (job.name === "flaky" && job.attemptsMade === 0) throw new Error("it succeeds when it is tried again");
    return Object.values(await job.getChildrenValues()).reduce((sum, it) => sum + it, job.data.number);
  };
  await Promise.all([new Worker("jobs", work, { ...at(consumer), concurrency: 4 }), events].map((it) => it.waitUntilReady()));
  return async (number) => {
    const data = { number };
    const jobs = await queue.addBulk([
      { name: "urgent", data, opts: { priority: 1 } },
      { name: "late", data, opts: { delay: 20, removeOnComplete: 50 } },
      { name: "flaky", data, opts: { attempts: 2, backoff: 10 } },
    ]);
    const flow = await flows.add({ name: "parent", queueName: "jobs", data, children: [{ name: "child", queueName: "jobs", data }] });
    const results = await Promise.all([...jobs, flow.job].map((job) => job.waitUntilFinished(events, 20_000)));
    assert.deepEqual(results, [number, number, number, 2 * number]);
    assert.equal(await queue.getJobCountByTypes("waiting", "active", "failed"), 0);
    await queue.drain();
  };
}

async function bee() {
  const queue = new Bee("jobs", { prefix: "{bee}", redis: producer, isWorker: false });
  const worker = new Bee("jobs", { prefix: "{bee}", redis: consumer, activateDelayedJobs: true });
  worker.process(async (job) => 2 * job.data.number);
  await Promise.all([queue.ready(), worker.ready()]);
  return async (number) => {
    for (const delay of [0, 20]) {
      const job = queue.createJob({ number }).setId(`${number}:${delay}`);
      const done = once(queue, "job succeeded");
      await (delay ? job.delayUntil(Date.now() + delay) : job).save();
      assert.deepEqual(await done, [job.id, 2 * number]);
    }
  };
}

(async () => {
  const programs = { BullMQ: await bullmq(), "bee-queue": await bee() };
  console.log("running");
  const end = Date.now() + 5000;
  const rounds = async ([name, play]) => {
    let number = 0;
    while (Date.now() < end) await play(++number);
    return `${name}: ${number}`;
  };
  console.log("rounds while a node died:", (await Promise.all(Object.entries(programs).map(rounds))).join(", "));
  process.exit(0);
})();
