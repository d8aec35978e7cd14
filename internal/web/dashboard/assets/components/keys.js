// The keys of the processes with ordering: key or fair_by.
import { age, number } from "../lib/format.js";
import { link } from "../lib/router.js";
import { html } from "../lib/view.js";
import { Badge, Card } from "./display.js";
import { table } from "./table.js";

/** @import { BlockedKey, KeyBacklog, ProcessStats } from "../lib/types.js" */
/** @typedef {KeyBacklog & {process: string, blocked?: BlockedKey}} KeyRow */

const shownKeys = 5;

/**
 * Returns the blocked keys of a process, and then those with the largest and the oldest backlog.
 * @param {ProcessStats} stats
 * @returns {KeyRow[]}
 */
function rowsOf({ process, keys }) {
  if (!keys) return [];
  const backlogs = [...keys.largest.slice(0, shownKeys), ...keys.oldest.slice(0, shownKeys)];
  /** @type {Map<string, KeyRow>} */
  const rows = new Map();
  for (const blocked of keys.blocked) {
    rows.set(blocked.key, { process, key: blocked.key, jobs: blocked.behind + 1, oldest_seconds: blocked.seconds, blocked });
  }
  for (const backlog of backlogs) {
    rows.set(backlog.key, { ...rows.get(backlog.key), ...backlog, process });
  }
  return [...rows.values()];
}

/** @param {KeyRow} row */
function state({ process, blocked }) {
  if (!blocked) return "";
  return html`<${Badge} state="Blocked" tone="amber" /> <a href=${link("job", { id: blocked.job_id, process })}>Open the blocking job</a>`;
}

/** @param {{processes: ProcessStats[]}} props */
export function KeysCard({ processes }) {
  const rows = processes.flatMap(rowsOf);
  return rows.length > 0 && html`<${Card} title="Keys" aside=${html`<span class="muted">The largest and the oldest backlogs</span>`}>
    ${table(rows, (r) => `${r.process} ${r.key}`, [
      { name: "Process", kind: "title", cell: (r) => r.process },
      { name: "Key", kind: "text", cell: (r) => r.key || html`<span class="muted">No key</span>` },
      { name: "Jobs", kind: "number", cell: (r) => number(r.jobs) },
      { name: "Oldest", kind: "number", cell: (r) => age(r.oldest_seconds) },
      { name: "State", cell: state },
    ])}
  <//>`;
}
