// Details of processes and the fleet that several pages show.
import { allHosts, onLiveHosts } from "../lib/fleet.js";
import { capitalize, plural } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Alert, Badge, Note } from "./display.js";

/** @import { Resource } from "../lib/live.js" */
/** @import { Fleet, Info, ProcessStats } from "../lib/types.js" */

/**
 * The state of a process on all hosts. If only this host's is known, it says so.
 * @param {{process: ProcessStats, fleet: Resource<Fleet>}} props
 */
export function ProcessState({ process, fleet }) {
  const all = allHosts(fleet);
  const states = onLiveHosts(all, process.process).map((p) => p.state);
  /** @type {(state: string, scope: string) => unknown} */
  const line = (state, scope) => html`<div key=${state} class="state"><${Badge} state=${state} /><small>${scope}</small></div>`;
  if (states.length) {
    return html`<div class="states">${[...new Set(states)].sort().map((state) => {
      const n = states.filter((other) => other === state).length;
      return line(state, `${n < states.length ? `${n} of ` : ""}${plural(states.length, "host")}`);
    })}</div>`;
  }
  if (process.state) return line(process.state, "this host");
  if (process.error) return line("unreachable", "");
  if (process.paused || all?.overrides.some((o) => o.process === process.process && o.paused)) return line("paused", "all hosts");
  return line(all ? "no worker" : "unknown", "");
}

/** @param {{processes: ProcessStats[]}} props */
export function BrokerAlerts({ processes }) {
  const errors = new Map(processes.filter((p) => p.error).map((p) => [p.transport, p.error]));
  return [...errors].map(([name, error]) => html`<${Alert} key=${name} title="Cannot read statistics on transport ${name}.">${error}<//>`);
}

/** @type {Record<string, string | undefined>} */
const warningTitles = { no_worker: "No live worker.", config_differs: "Configurations differ.", too_many_hosts: "The host list is full.", stalled: "Work is stalled." };

/** @param {{fleet: Resource<Fleet>}} props */
export function FleetWarnings({ fleet }) {
  return !fleet.error && fleet.data?.warnings.map((w) => html`
    <${Alert} key=${w.kind + w.process} tone="amber" title=${warningTitles[w.kind] ?? "Warning."}>${capitalize(w.message)}.<//>`);
}

/**
 * Says that a page covers one host, if there is no shared state store.
 * @param {{info: Info, subject: string}} props
 */
export function ScopeNote({ info, subject }) {
  if (info.fleet === "all_hosts") return null;
  return html`<${Note} title="${subject} one host.">
    ${info.fleet_reason ? `${capitalize(info.fleet_reason)}.` : html`To see all hosts, add <code>state: {transport: redis}</code> to their configuration.`}
  <//>`;
}
