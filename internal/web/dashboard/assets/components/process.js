// Details of processes and the fleet that several pages show.
import { allHosts, onLiveHosts } from "../lib/fleet.js";
import { capitalize, plural } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Note } from "./display.js";

/** @import { Resource } from "../lib/resource.js" */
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
