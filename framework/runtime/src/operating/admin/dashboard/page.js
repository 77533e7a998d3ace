// Asks the node every second while the page is visible, and sums up the state of its cluster.
import { byId, clock, count, counted, get, html, show, sum } from "./html.js";
import * as load from "./load.js";
import * as ring from "./ring.js";
import * as trace from "./trace.js";

const EVERY_MS = 1000;
// The page says that the node is silent when an answer takes so long.
const SILENT_MS = 4000;

let isPaused = false;
let answeredAt = null;

function state(tone, title, details = []) {
  byId("state").className = `wide ${tone}`;
  show("state", html("h2", {}, title), details.length > 0 && html("ul", {}, details.map((text) => html("li", {}, text))));
}

function sumUp(report, moving, { nodes }, loads) {
  const { members, short, blocked } = ring.missing(report);
  const progress = [moving.node, ...moving.peers];
  const troubles = [moving.stuck, ...nodes.flatMap((node) => node.troubles)].filter(Boolean);
  const failed = sum([...loads.values()].map((load) => load.failed));
  if (failed) troubles.push(`${counted(failed, "request has", "requests have")} failed in the last ten seconds`);
  if (report.is_held) troubles.push("an operator has paused ring changes, until the next `peer-ring ring apply`");
  const down = `${members.map(({ name }) => name).join(", ")} ${members.length === 1 ? "is" : "are"} down`;
  const suspects = report.members.filter(({ state }) => state === "suspect").map(({ name }) => name);
  if (blocked) state("bad", `${down}. ${counted(blocked, "partition has", "partitions have")} no majority, and requests that need one fail.`, troubles);
  else if (members.length) state("bad", `${down}. ${counted(short, "partition lacks", "partitions lack")} a copy, but all keep a majority.`, troubles);
  else if (suspects.length) state("warn", `No answer lately from ${suspects.join(", ")}.`, troubles);
  else if (report.is_moving) state("warn", "The ring is changing, and data moves. Clients are served meanwhile.", troubles);
  else if (sum(progress.map((node) => node.pending + node.under_replicated))) state("warn", "All members are up. Some copies are being repaired.", troubles);
  else if (troubles.length) state("warn", "All members are up, but something needs attention.", troubles);
  else state("good", `All is well: ${counted(report.members.length, "member is", "members are")} up, and every copy is in place.`);
}

async function refresh() {
  const [report, moving, overview, traces] = await Promise.all(["ring", "transfers", "overview", "traces"].map((it) => get(`v1/${it}`)));
  answeredAt = Date.now();
  document.body.classList.remove("is-stale");
  document.title = `${report.cluster} at ${overview.nodes[0].name}: peer-ring`;
  show("cluster", `cluster ${report.cluster}`);
  show("seen", `as ${overview.nodes[0].name} sees it at ${clock(answeredAt)}, in version ${count(report.epoch)} of the ring`);
  const loads = load.loadsOf(overview);
  sumUp(report, moving, overview, loads);
  ring.draw(report, moving, loads);
  load.draw(overview, loads);
  trace.draw(traces);
}

function fail(error) {
  document.body.classList.add("is-stale");
  const age = answeredAt ? [`What follows is from ${clock(answeredAt)}. Any other member serves this page, too.`] : [];
  state("bad", error?.isRefusal ? `This node cannot show its cluster: ${error.message}` : "This node does not answer.", age);
}

byId("pause").addEventListener("click", ({ target }) => {
  isPaused = !isPaused;
  target.textContent = isPaused ? "Go on" : "Pause";
});

for (;;) {
  if (!isPaused && !document.hidden) {
    const silence = setTimeout(fail, SILENT_MS);
    await refresh().catch(fail);
    clearTimeout(silence);
  }
  await new Promise((wake) => setTimeout(wake, EVERY_MS));
}
