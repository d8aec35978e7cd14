// The concurrency and rate limits, with the value that applies to each key.
import { exactDuration, number, plural } from "../lib/format.js";
import { useResource } from "../lib/resource.js";
import { html } from "../lib/view.js";
import { Badge, Card, loaded, Meter } from "./display.js";
import { table } from "./table.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { KeyUsage, Limit, Page } from "../lib/types.js" */
/** @import { Column } from "./table.js" */

const shownKeys = 10;

/** @param {{limit: number, per_seconds?: number}} value of a process or of one key */
export const describeLimit = ({ limit, per_seconds }) => `${number(limit)} ${per_seconds ? `in ${exactDuration(per_seconds)}` : "at once"}`;

/** @param {{limit: Limit}} props */
function LimitCard({ limit }) {
  const { process, kind, by, own_keys = 0 } = limit;
  const keys = limit.keys.slice(0, shownKeys);
  /** @type {Column<KeyUsage>} */
  const running = { name: "Running", cell: (k) => html`<${Meter} value=${k.running ?? 0} max=${k.limit} label="Places in use" />` };
  const summary = `${own_keys ? "Default: " : ""}${describeLimit(limit)}${by ? ` per ${by}` : ""}, on all hosts together`;
  const unshown = own_keys - keys.filter((k) => k.own).length;
  return html`<${Card} title="${kind === "rate" ? "Rate" : "Concurrency"} limit of ${process}" aside=${html`<span class="muted">${summary}</span>`}>
    ${keys.length ? table(keys, (k) => k.key, [
      { name: "Key", kind: "title", cell: (k) => k.key || html`<span class="muted">${by ? "No value" : "Whole process"}</span>` },
      { name: "Limit", cell: (k) => html`${describeLimit(k)} ${k.own && html`<${Badge} state="own" tone="accent" />`}` },
      ...(kind === "rate" ? [] : [running]),
      { name: "Waiting in workers", kind: "number", cell: (k) => number(k.waiting) },
      { name: "Postponed", kind: "number", cell: (k) => number(k.postponed) },
    ]) : html`<p class="muted">${kind === "rate" ? "No key waits." : "No key has jobs."}</p>`}
    ${unshown > 0 && html`<p class="muted">Not shown: ${plural(unshown, "other key")} with an own limit. Run: <code>consumer limits</code></p>`}
  <//>`;
}

/** The busiest keys of each limit, and then those with their own value. */
export function LimitCards() {
  /** @type {Resource<Page<Limit>>} */
  const limits = useResource("limits");
  if (!limits.data && !limits.error) return null; // most processes have no limit
  return loaded(limits, ({ items }) => items.map((limit) => html`<${LimitCard} key="${limit.process} ${limit.kind}" limit=${limit} />`));
}
