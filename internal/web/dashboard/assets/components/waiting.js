// The due jobs that a limit or circuit breaker holds back.
import { age, capitalize, number } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Card } from "./display.js";
import { table } from "./table.js";

/** @import { ProcessStats, WaitingReason } from "../lib/types.js" */

const shownKeys = 5;

/** @param {WaitingReason} reason */
const busiestKeys = ({ keys }) => keys.slice(0, shownKeys).map((k) => `${k.key} (${number(k.jobs)})`).join(", ");

/** @param {{processes: ProcessStats[]}} props */
export function WaitingCard({ processes }) {
  const rows = processes.flatMap((p) => p.waiting?.reasons.map((reason) => ({ process: p.process, ...reason })) ?? []);
  return rows.length > 0 && html`<${Card} title="Held back" aside=${html`<span class="muted">Due jobs that cannot start yet</span>`}>
    ${table(rows, (r) => `${r.process} ${r.reason}`, [
      { name: "Process", kind: "title", cell: (r) => r.process },
      { name: "Reason", cell: (r) => capitalize(r.reason) },
      { name: "Jobs", kind: "number", cell: (r) => number(r.jobs) },
      { name: "Oldest", kind: "number", cell: (r) => age(r.oldest_seconds) },
      { name: "Busiest keys", kind: "text", cell: busiestKeys },
    ])}
  <//>`;
}
