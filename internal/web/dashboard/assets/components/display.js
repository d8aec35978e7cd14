// Building blocks that only show data.
import { hidesContents, rights } from "../lib/api.js";
import { absolute, clock, number, relative, unknown } from "../lib/format.js";
import { stateLabel } from "../lib/job.js";
import { offline, refresh } from "../lib/resource.js";
import { showsExactTimes } from "../lib/times.js";
import { html, useEffect, useState, withVisibleControls } from "../lib/view.js";
import { Icon } from "./icon.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { JsonText } from "../lib/json.js" */
/** @import { Children } from "../lib/view.js" */
/** @import { IconName } from "./icon.js" */

/** @param {{title: string, subtitle?: Children, children?: Children}} props */
export function PageHeader({ title, subtitle, children }) {
  useEffect(() => void (document.title = `${withVisibleControls(title)} · consumer`), [title]);
  return html`<div class="page-header">
    <div><h1>${title}</h1><p class="muted">${subtitle}</p></div>
    <div class="row">${children}</div>
  </div>`;
}

/** @param {{title: string, aside?: Children, children: Children}} props */
export function Card({ title, aside, children }) {
  return html`<section class="card"><header><h2>${title}</h2>${aside}</header>${children}</section>`;
}

/** @param {{state: string, tone?: string}} props */
export function Badge({ state, tone = state }) {
  return html`<span class="badge" data-tone=${tone}>${state}</span>`;
}

/** @param {{state: string}} props The API's name of a job state. */
export function JobState({ state }) {
  return html`<${Badge} state=${stateLabel(state)} tone=${state} />`;
}

/** @param {{tiles: {label: string, tone: string, value: string, hint: string, href?: string}[]}} props */
export function Tiles({ tiles }) {
  return html`<dl class="tiles">${tiles.map(({ label, tone, value, hint, href }) => html`
    <div class="card" key=${label}>
      <dt class="dot" data-tone=${tone}>${href ? html`<a href=${href}>${label}</a>` : label}</dt>
      <dd><b>${value}</b><small>${hint}</small></dd>
    </div>`)}
  </dl>`;
}

/** @param {{value: number, max: number, label: string}} props */
export function Meter({ value, max, label }) {
  return html`<span class="meter"><progress max=${max || 1} value=${value} aria-label=${label} />${number(value)} of ${number(max)}</span>`;
}

/** @param {{at?: string | number | null}} props RFC 3339 or Unix milliseconds. */
export function Time({ at }) {
  const date = new Date(at ?? 0);
  const isExact = showsExactTimes.use();
  if (!(date.getTime() > 0)) return unknown;
  const [shown, other] = isExact ? [absolute, relative] : [relative, absolute];
  return html`<time class=${isExact ? "exact" : undefined} datetime=${date.toISOString()} title=${other(date)}>${shown(date)}</time>`;
}

/** @param {{title: string, tone?: string, aside?: Children, children?: Children}} props */
export function Note({ title, tone = "blue", aside, children }) {
  return html`<div class="note" data-tone=${tone}><${Icon} name="info" /><p><strong>${title}</strong> ${children}</p>${aside && html`<div class="row">${aside}</div>`}</div>`;
}

/** @param {{title: string, tone?: string, children?: Children}} props */
export function Alert({ title, tone = "red", children }) {
  return html`<div class="alert" role="alert" data-tone=${tone}><${Icon} name="warning" /><p><strong>${title}</strong> ${children}</p></div>`;
}

/** @param {{icon: IconName, title: string, children?: Children}} props */
export function Empty({ icon, title, children }) {
  return html`<div class="empty"><${Icon} name=${icon} /><h2>${title}</h2><p class="muted">${children}</p></div>`;
}

export function Loading() {
  return html`<div class="loading" role="status" aria-label="Loading"><span /><span /><span /></div>`;
}

const staleness = { late: "Out of date: the server is slow", held: "Out of date: the rows stay while you use them" };

/**
 * Renders a resource's data, its error, or a placeholder while it loads.
 * @template T
 * @param {Resource<T>} resource
 * @param {(data: T) => Children} show
 */
export function loaded({ data, error, stale }, show) {
  const isExplained = data && offline.value; // by the frame
  return [
    error && !isExplained && html`<${Alert} title=${data ? "Could not refresh." : "Could not load."}>${error.message}<//>`,
    stale && !isExplained && html`<div class="stale" role="status"><span class="badge" data-tone="amber">${staleness[stale]}</span></div>`,
    data ? show(data) : !error && html`<${Loading} />`,
  ];
}

/** @param {{loadedAt?: number}} props Says when a list was read, which reloads only now and then. */
export function ReadAt({ loadedAt }) {
  return html`<span class="row">${loadedAt && html`<small>Read at ${clock(loadedAt)}</small>`}<button onClick=${refresh}>Refresh</button></span>`;
}

/** @param {{facts: Record<string, Children>}} props An undefined fact is left out. */
export function Facts({ facts }) {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined);
  return html`<dl class="facts">${known.map(([name, value]) => html`<div key=${name}><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;
}

const maxHighlighted = 50_000;

/** @param {{value: JsonText}} props */
export function Json({ value }) {
  const [isDecoded, setDecoded] = useState(false);
  const text = (isDecoded ? value.decoded() : value).indented();
  // Splitting on a capture group puts the strings at the odd indexes.
  const parts = text.length > maxHighlighted ? [text] : text.split(/("(?:[^"\\]|\\.)*":?)/);
  const tokens = parts.map((part, i) => (i % 2 ? html`<span class=${part.endsWith(":") ? "key" : "string"}>${part}</span>` : part));
  return html`<div class="json">
    <pre tabindex="0">${tokens}</pre>
    ${value.text.includes("\\u") && html`<button class="link" onClick=${() => setDecoded(!isDecoded)}>${isDecoded ? "Show as stored" : "Decode escapes"}</button>`}
  </div>`;
}

/**
 * Reports whether the server has left out the whole of a payload, so that it only looks empty.
 * @param {JsonText} [payload]
 */
export const isHidden = (payload) => hidesContents(rights.value) && payload?.text === "{}";

/** @param {{payload?: JsonText}} props */
export function Payload({ payload }) {
  if (!payload || payload.text === "null") return html`<p class="muted">The payload is not stored.</p>`;
  if (isHidden(payload)) return html`<p class="muted">The payload is hidden.</p>`;
  return html`<${Json} value=${payload} />${hidesContents(rights.value) && html`<p class="muted">Any other fields are hidden.</p>`}`;
}
