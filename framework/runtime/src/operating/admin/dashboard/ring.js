// The ring, its members, and what moves or is missing.
import { byId, bytes, chip, count, counted, faint, html, meter, show, sum, svg, table } from "./html.js";

// No member is red or amber: those mark what is down, and what moves.
const COLOURS = ["#2f7fc1", "#2a9d78", "#9a6fd0", "#7fc4ec", "#a3c25a", "#e2a3cb", "#7d8794", "#4f55b8", "#63d6c4", "#a68563"];
const OUTER = 100;
const INNER = 52;
const SLICES_MAX = 512;

let ring = null;
// The partitions, clockwise.
let order = [];
let chosen = 0;

const colour = (at) => COLOURS[at % COLOURS.length];
const isDown = (member) => member.state !== "alive" && member.state !== "suspect";
const names = (places) => places.map((at) => ring.members[at].name).join(", ");
const arriving = (ring, partition) => (ring.targets[partition] ?? []).filter((at) => !ring.owners[partition].includes(at));

// How many partitions have an owner that is down, and how many have no majority of their owners or future owners left.
export function missing({ owners, targets, members }) {
  const down = (places) => places.filter((at) => isDown(members[at])).length;
  const lacksMajority = (places) => places !== undefined && 2 * down(places) >= places.length;
  return {
    members: members.filter(isDown),
    short: owners.filter((places) => down(places) > 0).length,
    blocked: owners.filter((places, partition) => lacksMajority(places) || lacksMajority(targets[partition])).length,
  };
}

function arc(radius, from, to) {
  const point = (turn) => `${(radius * Math.sin(2 * Math.PI * turn)).toFixed(2)} ${(-radius * Math.cos(2 * Math.PI * turn)).toFixed(2)}`;
  return `M${point(from)}A${radius} ${radius} 0 0 1 ${point((from + to) / 2)}A${radius} ${radius} 0 0 1 ${point(to)}`;
}

// Calls `draw` with each run of slices that have the same value, and with its two ends in turns.
function runs(valueOf, draw) {
  const slices = Math.min(order.length, SLICES_MAX);
  const value = (slice) => valueOf(order[Math.floor((slice * order.length) / slices)]);
  for (let from = 0, to = 1; to <= slices; to++) {
    if (to < slices && value(to) === value(from)) continue;
    draw(value(from), from / slices, to / slices);
    from = to;
  }
}

function drawRing() {
  const { owners, members, partitions } = ring;
  const copies = Math.max(...new Set(owners.map((places) => places.length)));
  const band = (OUTER - INNER) / copies;
  const [owned, gone, moving] = [members.map(() => []), [], []];
  for (let copy = 0; copy < copies; copy++) {
    runs((partition) => owners[partition][copy], (at, ...turns) => {
      if (at !== undefined) (isDown(members[at]) ? gone : owned[at]).push(arc(OUTER - band * (copy + 0.5), ...turns));
    });
  }
  runs((partition) => arriving(ring, partition).length > 0, (moves, ...turns) => moves && moving.push(arc(OUTER + 5, ...turns)));
  const [middle, half] = [(order.indexOf(chosen) + 0.5) / partitions, 0.002];
  show("ring",
    owned.map((arcs, at) => svg("path", { d: arcs.join(""), stroke: colour(at), "stroke-width": band - 2 })),
    svg("path", { d: gone.join(""), class: "gone", "stroke-width": 2 }),
    svg("path", { d: moving.join(""), class: "moving", "stroke-width": 5 }),
    svg("path", { d: arc((OUTER + INNER) / 2, middle - half, middle + half), class: "chosen", "stroke-width": OUTER - INNER + 16 }),
    svg("text", { class: "large", y: -4 }, count(partitions)),
    svg("text", { y: 7 }, "partitions"),
    gone.length > 0 && svg("text", { y: 19 }, "red line: down"),
    moving.length > 0 && svg("text", { y: 29 }, "amber rim: moves"));
  const owner = (at, copy) => {
    const facts = [copy === 0 && "primary", members[at].zone && `zone ${members[at].zone}`, isDown(members[at]) && "down"].filter(Boolean);
    return members[at].name + (facts.length ? ` (${facts.join(", ")})` : "");
  };
  const to = arriving(ring, chosen);
  const text = `Partition ${chosen}: ${owners[chosen].map(owner).join(", ")}${to.length ? `; moves to ${names(to)}` : ""}`;
  show("partition", text);
  for (const [name, value] of Object.entries({ now: order.indexOf(chosen), max: partitions - 1, text })) byId("ring").setAttribute(`aria-value${name}`, value);
}

function choose(place) {
  chosen = order.at(place % order.length);
  drawRing();
}

byId("ring").addEventListener("keydown", (event) => {
  const at = order.indexOf(chosen);
  const place = { ArrowRight: at + 1, ArrowUp: at + 1, ArrowLeft: at - 1, ArrowDown: at - 1, Home: 0, End: -1 }[event.key];
  if (!ring || place === undefined) return;
  event.preventDefault();
  choose(place);
});

for (const kind of ["pointermove", "pointerdown"]) {
  byId("ring").addEventListener(kind, ({ clientX, clientY }) => {
    const box = byId("ring").getBoundingClientRect();
    const turn = Math.atan2(clientX - box.x - box.width / 2, box.y + box.height / 2 - clientY) / (2 * Math.PI);
    if (ring) choose(Math.floor(turn * ring.partitions));
  });
}

function drawMembers(loads) {
  const row = (member, at) => {
    const load = loads.get(member.name);
    const state = member.state !== "alive" ? member.state : member.tenure === "member" ? "up" : member.tenure;
    return [
      [html("span", { class: "swatch", style: { background: colour(at) } }), html("b", { title: member.address }, member.name)],
      chip(isDown(member) ? "bad" : state === "up" ? "good" : "warn", state),
      member.zone, count(member.owned), count(member.primaries),
      count(load?.node.records), count(load?.perSecond), load?.p99,
    ];
  };
  const headings = ["Node", "State", "Zone", "#Owns", "#Primary of", "#Records", "#Requests a second", "#99 % within"];
  show("members", table(headings, ring.members.map(row)));
}

function drawMoves(moving, loads) {
  const nodes = [moving.node, ...moving.peers];
  const gains = ring.members.map(() => 0);
  Object.keys(ring.targets).forEach((partition) => arriving(ring, partition).forEach((at) => gains[at]++));
  const reportOf = (name) => nodes.find((node) => node.name === name && node.epoch === ring.epoch);
  const whole = ring.members.filter(({ name }, at) => reportOf(name)?.pending === 0 && !gains[at]);
  const bytesEach = sum(whole.map(({ name }) => reportOf(name).bytes)) / sum(whole.map(({ owned }) => owned));
  const progress = ({ name, owned }, at) => {
    const node = reportOf(name);
    if (!gains[at] && !node?.pending) return null;
    if (node?.pending == null) return meter(`${name} is to receive ${counted(gains[at], "partition")}`, "no report", 0, "warn");
    const all = Math.max(gains[at] || owned, node.pending);
    const rate = loads.get(name)?.bytesPerSecond;
    const what = `${name} ${gains[at] ? "receives" : "recovers"} ${counted(all, "partition")}${rate ? `, at ${bytes(rate)}/s` : ""}`;
    // Partitions are copied side by side and all end late, so the bytes say more than their count.
    const byBytes = bytesEach > 0 ? (node.bytes / bytesEach - (gains[at] ? owned : 0)) / all : 0;
    const share = Math.max(1 - node.pending / all, Math.min(byBytes, 0.99));
    return meter(what, `about ${Math.floor(100 * share)} %`, share, "warn");
  };
  const { short, blocked } = missing(ring);
  const waits = new Set(moving.transfers.filter(({ waits }) => waits && waits.code !== "turn").map(({ waits }) => waits.reason));
  const facts = [
    ["Partitions with an owner that is down", short],
    ["Partitions without a majority of their owners", blocked],
    ["Copies that may have missed writes, as each node counts them", sum(nodes.map((node) => node.under_replicated))],
    ["Old copies that wait to be handed off", sum(nodes.map((node) => node.strays))],
    ["Partitions with two owners in one zone", ring.crowded.owners],
  ].filter(([, number]) => number > 0);
  const meters = ring.members.map(progress).filter(Boolean);
  show("moves", ring.goal && html("p", {}, `In progress: ${ring.goal}`), meters,
    waits.size > 0 && faint(`Transfers of ${moving.node.name} wait: ${[...waits].join("; ")}.`),
    facts.map(([what, number]) => html("div", { class: "meter" }, html("span", {}, what), html("b", {}, count(number)))),
    !meters.length && !facts.length && !ring.is_moving && faint("Nothing moves, and no copy is missing."));
}

export function draw(report, moving, loads) {
  ring = report;
  const keys = ring.owners.map((places, partition) => `${places};${arriving(ring, partition)}`);
  order = [...keys.keys()].sort((one, other) => (keys[one] > keys[other]) - (keys[one] < keys[other]));
  chosen = Math.min(chosen, order.length - 1);
  drawRing();
  drawMembers(loads);
  drawMoves(moving, loads);
}
