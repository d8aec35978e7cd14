import { number } from "../lib/format.js";
import { useResource } from "../lib/live.js";
import { html } from "../lib/view.js";
import { Alert, Card, Meter } from "./display.js";
import { table } from "./table.js";

/** @import { Resource } from "../lib/live.js" */
/** @import { Limit, Page } from "../lib/types.js" */

const shownKeys = 10;

/** @param {Limit} limit */
export const describeLimit = ({ limit, by }) => `${number(limit)} at once${by ? ` per ${by}` : ""}`;

/** The busiest keys of each concurrency limit. */
export function LimitCards() {
  /** @type {Resource<Page<Limit>>} */
  const { data, error } = useResource("limits");
  if (error) return html`<${Alert} title="Cannot read the concurrency limits.">${error.message}<//>`;
  return data?.items.map((limit) => html`
    <${Card} key=${limit.process} title="Busiest keys of ${limit.process}" aside=${html`<span class="muted">Limit: ${describeLimit(limit)}, on all hosts together</span>`}>
      ${limit.keys.length ? table(limit.keys.slice(0, shownKeys), (_, i) => String(i), [
        { name: "Key", kind: "title", cell: (k) => k.key || html`<span class="muted">${limit.by ? "No value" : "Whole process"}</span>` },
        { name: "Running", cell: (k) => html`<${Meter} value=${k.running} max=${limit.limit} label="Places in use" />` },
        { name: "Waiting in workers", kind: "number", cell: (k) => number(k.waiting) },
        { name: "Postponed", kind: "number", cell: (k) => number(k.postponed) },
      ]) : html`<p class="muted">No key has jobs.</p>`}
    <//>`);
}
