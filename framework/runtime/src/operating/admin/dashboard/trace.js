// The way of one request: a bar for each request between nodes.
import { bar, byId, chip, clock, faint, get, html, show, time } from "./html.js";

let recent = [];

const find = (value) => recent.find((trace) => String(trace.began_us) === value);

function rows({ spans }) {
  const all = Math.max(1, ...spans.map((span) => span.start_us + span.took_us));
  const depth = (span) => (span.parent === null ? 0 : (span.kind === "call") + depth(spans[span.parent]));
  const barOf = (span, kind) => bar(span.start_us / all, span.took_us / all, kind);
  return spans.flatMap((span, at) => {
    if (span.kind === "served") return [];
    const served = spans[at + 1]?.kind === "served" ? spans[at + 1] : null;
    const notes = (served ?? span).notes.map((note) => faint(`after ${time(note.at_us)}: ${note.text}`));
    return html("div", { class: span.is_failed ? "span bad" : "span" },
      html("div", { style: { paddingLeft: `${depth(span)}rem` } },
        html("b", {}, span.peer ? `${span.node} → ${span.peer}` : span.node), ` ${span.name}`, notes),
      html("div", {}, `${time(span.took_us)}, ${span.outcome}`),
      html("div", { class: "track" }, barOf(span, span.kind === "command" ? "served" : ""), served && barOf(served, "served")));
  });
}

function picture(trace) {
  const { epoch, partition, preference, owners, primary, targets, slowest } = trace;
  const list = (what, names) => (names.length ? ` ${what} ${names.join(", ")}.` : "");
  return html("div", {},
    html("p", {}, `Ring ${epoch}, partition ${partition}.`, list("Owners", preference.slice(0, owners)), ` Primary ${primary}.`,
      list("Fallbacks", preference.slice(owners)), list("Moves to", targets)),
    rows(trace),
    html("p", {}, slowest ? [chip("warn", "Slowest"), ` ${slowest.text}.`] : "No node was slow."),
    faint("Time runs to the right. A light bar is a request until its answer arrives, and its dark part is the time at the peer."));
}

export function draw({ traces }) {
  // The list holds still while somebody chooses from it.
  if (document.activeElement === byId("recent")) return;
  recent = traces;
  const { value } = byId("recent");
  const option = ({ began_us, spans: [command] }) =>
    html("option", { value: began_us }, `${clock(began_us / 1000)} ${command.name}, ${time(command.took_us)}`);
  show("recent", html("option", { value: "" }, traces.length ? "choose" : "none yet"), traces.map(option));
  byId("recent").value = find(value) ? value : "";
}

byId("recent").addEventListener("change", ({ target }) => show("trace", target.value !== "" && picture(find(target.value))));

byId("explain").addEventListener("submit", async (event) => {
  event.preventDefault();
  const [namespace, key] = [event.target.namespace, event.target.key].map((input) => encodeURIComponent(input.value));
  byId("recent").value = "";
  show("trace", faint("Reading…"));
  try {
    const { error, traces } = await get(`v1/kv/${namespace}?key=${key}&explain`);
    show("trace", html("p", {}, `Result: ${error?.message ?? "found"}.`), traces.map(picture));
  } catch (error) {
    show("trace", html("p", {}, error.message));
  }
});
