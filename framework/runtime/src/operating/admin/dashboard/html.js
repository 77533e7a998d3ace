// Elements, and numbers as text. What a node says becomes text, never markup.

export const byId = (id) => document.getElementById(id);

function filled(element, { style, ...attributes }, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  Object.assign(element.style, style);
  element.append(...children.flat().filter((child) => child != null && child !== false));
  return element;
}

export const html = (tag, attributes, ...children) => filled(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// An element whose content is the same is left alone, so that selections and screen readers are not disturbed.
export function show(id, ...children) {
  const element = byId(id);
  const next = filled(element.cloneNode(), {}, children);
  if (!next.isEqualNode(element)) element.replaceChildren(...next.childNodes);
}

export const faint = (...children) => html("p", { class: "faint" }, ...children);
export const chip = (tone, text) => html("span", { class: `chip ${tone}` }, text);
export const bar = (from, share, kind = "") =>
  html("div", { class: `bar ${kind}`, style: { left: `${100 * from}%`, width: `${100 * Math.min(share, 1 - from)}%` } });
export const meter = (name, amount, share, tone = "") =>
  html("div", { class: `meter ${tone}` }, html("span", {}, name), html("span", {}, amount),
    html("div", { class: "track" }, bar(0, share)));

// A heading that begins with # is that of numbers.
export function table(headings, rows) {
  const kind = (at) => ({ class: headings[at].startsWith("#") ? "number" : "" });
  return html("table", {},
    html("tr", {}, headings.map((text, at) => html("th", { scope: "col", ...kind(at) }, text.replace("#", "")))),
    rows.map((row) => html("tr", {}, row.map((cell, at) => html("td", kind(at), cell ?? "–")))));
}

export const sum = (numbers) => numbers.reduce((all, number) => all + (number ?? 0), 0);
export const count = (number) => (number == null ? null : Math.round(number).toLocaleString("en"));
export const counted = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;
export const clock = (ms) => new Date(ms).toLocaleTimeString("en-GB");

function scaled(number, step, units) {
  let at = 0;
  for (; number >= step && at < units.length - 1; at++) number /= step;
  return `${Number(number.toPrecision(3))} ${units[at]}`;
}

export const bytes = (number) => scaled(number, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]);
export const time = (us) => scaled(us, 1000, ["µs", "ms", "s"]);

// Paths are relative, so that the page works behind a proxy. An error has `isRefusal` if the node has answered.
export async function get(path) {
  // A login in the page's address must not be part of that of a request.
  const response = await fetch(new URL(path, location.origin + location.pathname), { signal: AbortSignal.timeout(15000) });
  const body = await response.json();
  if (response.ok) return body;
  const lacksRoute = body.error?.code === "unknown_route";
  const message = lacksRoute ? "This port serves no keys. Open the page on the port for HTTP clients." : body.error?.message;
  throw Object.assign(new Error(message ?? response.statusText), { isRefusal: true });
}
