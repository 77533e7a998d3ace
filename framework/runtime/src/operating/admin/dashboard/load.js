// Rates and latencies, limits, slow requests and queues.
import { byId, bytes, chip, clock, count, counted, faint, get, html, meter, show, sum, svg, table, time } from "./html.js";

const WINDOW_MS = 10000;
const SLOW_MAX = 8;
const QUEUES_MAX = 20;

// The overviews of each node within the window, the oldest first.
const history = new Map();

function within(bounds, buckets, share) {
  let left = share * sum(buckets);
  if (left === 0) return null;
  const at = buckets.findIndex((number) => (left -= number) <= 0);
  return at < bounds.length ? time(bounds[at]) : `over ${time(bounds.at(-1))}`;
}

// What each node has done within the window, by its own clock.
export function loadsOf({ nodes, latency_bounds_us }) {
  return new Map(nodes.map((node) => {
    const isRecent = ({ uptime_ms }) => uptime_ms < node.uptime_ms && uptime_ms >= node.uptime_ms - WINDOW_MS;
    const recent = [...(history.get(node.name) ?? []).filter(isRecent), node];
    history.set(node.name, recent);
    const [first] = recent;
    const rate = (amount) => (first === node ? null : (1000 * amount) / (node.uptime_ms - first.uptime_ms));
    const [buckets, failed] = [node.latencies.map((number, at) => number - first.latencies[at]), node.failed - first.failed];
    const [perSecond, bytesPerSecond] = [rate(sum(buckets) + failed), rate(node.bytes_received - first.bytes_received)];
    return [node.name, { node, buckets, failed, perSecond, bytesPerSecond, p99: within(latency_bounds_us, buckets, 0.99) }];
  }));
}

function drawLatency(bounds, loads) {
  const buckets = loads[0].buckets.map((_, at) => sum(loads.map((load) => load.buckets[at])));
  const [failed, step, most] = [sum(loads.map((load) => load.failed)), 300 / buckets.length, Math.max(...buckets)];
  if (most === 0) return show("latency", faint("No request was answered in the last ten seconds, while this page was open."));
  const column = (number, at) => {
    const height = number && Math.max(1.5, (90 * number) / most);
    return svg("rect", { class: "column", x: at * step + 1, y: 92 - height, width: step - 2, height });
  };
  const label = (us, at) => [10, 100, 1e3, 1e4, 1e5, 1e6].includes(us) && svg("text", { x: (at + 1) * step, y: 106, "text-anchor": "middle" }, time(us));
  const [half, nearlyAll] = [0.5, 0.99].map((share) => within(bounds, buckets, share));
  show("latency",
    html("p", {}, html("b", {}, counted(Math.round(sum(loads.map((load) => load.perSecond))), "request")), " a second. Half within ",
      html("b", {}, half), ", 99 % within ", html("b", {}, nearlyAll), ". ", failed > 0 && chip("bad", `${count(failed)} failed`)),
    svg("svg", { viewBox: "0 0 300 110", "aria-hidden": true }, buckets.map(column), bounds.map(label),
      svg("path", { class: "axis", d: "M0 92.5H300" })),
    faint("Requests by the time that they took in the cluster, over the last ten seconds."));
}

function drawLimits(nodes) {
  const fullest = new Map();
  for (const { name: node, limits } of nodes) {
    for (const limit of limits) {
      const [share, before] = [limit.max ? limit.used / limit.max : 0, fullest.get(limit.name)];
      if (!before || share > before.share) fullest.set(limit.name, { ...limit, node, share });
    }
  }
  const row = ({ name, node, is_bytes, used, max, share }) => {
    const amount = is_bytes ? bytes : count;
    const text = `${amount(used)}${max ? ` of ${amount(max)}` : ", no limit"}${used ? ` at ${node}` : ""}`;
    return meter(name, text, share, share >= 0.95 ? "bad" : share >= 0.8 ? "warn" : "");
  };
  show("limits", [...fullest.values()].map(row), faint("Each line shows the node that is nearest to its limit."));
}

function drawSlow(nodes) {
  const all = nodes.flatMap(({ name, slow }) => slow.map((request) => ({ ...request, node: name })));
  const rows = all.sort((one, other) => other.at_ms - one.at_ms).slice(0, SLOW_MAX).map((it) => [
    clock(it.at_ms), time(it.took_us), `${it.name} at ${it.node}`, it.partition, it.owners.join(", "),
    it.failure ? chip("bad", it.failure.replaceAll("_", " ")) : "ok",
  ]);
  show("slow", rows.length ? table(["Time", "#Took", "Request", "#Partition", "Owners", "Outcome"], rows) : faint("None since the nodes started."));
}

export function draw({ nodes, latency_bounds_us }, loads) {
  drawLatency(latency_bounds_us, [...loads.values()]);
  drawLimits(nodes);
  drawSlow(nodes);
}

// Finding the queues asks every partition, so it is done only on request.
async function countQueues(namespace) {
  const path = `v1/queues/${encodeURIComponent(namespace)}`;
  const { queues } = await get(path);
  const rows = await Promise.all(queues.slice(0, QUEUES_MAX).map(async (queue) => {
    const { groups } = await get(`${path}/${encodeURIComponent(queue)}`);
    return groups.map(({ name, ready, leased, dead }) => [queue, name, ...[ready, leased, dead].map(count)]);
  }));
  const shown = queues.length > QUEUES_MAX ? `; the first ${QUEUES_MAX} are shown` : "";
  return [
    queues.length > 0 && table(["Queue", "Group", "#Ready", "#Leased", "#Dead"], rows.flat()),
    faint(`${counted(queues.length, "queue")} at ${clock(Date.now())}${shown}.`),
  ];
}

byId("count").addEventListener("submit", async (event) => {
  event.preventDefault();
  show("queues", faint("Counting…"));
  show("queues", await countQueues(event.target.namespace.value).catch((error) => html("p", {}, error.message)));
});
