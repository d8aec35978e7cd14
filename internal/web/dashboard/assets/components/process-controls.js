// The controls of a process, grouped by the hosts that they reach.
import { path, request } from "../lib/api.js";
import { capitalize, number, plural } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Action, confirmed } from "./actions.js";
import { emptyQueue } from "./bulk.js";
import { Note, Time } from "./display.js";
import { openForm } from "./form.js";

/** @import { Children } from "../lib/view.js" */
/** @import { Info, Override, ProcessStats } from "../lib/types.js" */

const pastTense = { pause: "Paused", resume: "Resumed", restart: "Restarted", start: "Started", stop: "Stopped" };

/** @typedef {keyof typeof pastTense} Command */

/** @param {string} scope */
const where = (scope) => (scope === "all_hosts" ? "on all hosts" : "on this host");

/** @param {Override} o */
function compliance(o) {
  if (o.scope !== "all_hosts") return "";
  return o.hosts ? `${number(o.complied)} of ${plural(o.hosts, "host")} complied.` : "No live host runs it.";
}

/**
 * Sends a command to this host, or to the broker.
 * @param {string} name
 * @param {Command} command
 */
async function control(name, command) {
  const warning = "Running jobs finish. This host then reports not ready until the process is started again.";
  if (command === "stop" && !(await confirmed(`Stop ${name} on this host?`, warning, "Stop"))) return;
  const { scope } = await request("POST", path`processes/${name}/${command}`);
  return `${pastTense[command]} ${name} ${where(scope)}.`;
}

/**
 * @param {string} method
 * @param {string} name
 * @param {"pause" | "resume" | "concurrency"} setting
 * @param {string} done what was done to the process
 * @param {object} [body]
 */
async function override(method, name, setting, done, body) {
  /** @type {Override} */
  const result = await request(method, path`fleet/processes/${name}/${setting}`, body);
  return `${done} ${name} ${where(result.scope)}. ${compliance(result)}`;
}

/**
 * Shows the overrides of a process, with the buttons that reset them.
 * @param {{override?: Override, readOnly: boolean}} props
 */
export function OverrideNote({ override: o, readOnly }) {
  if (!o) return null;
  const settings = [o.paused && "paused", o.concurrency && `concurrency ${number(o.concurrency)}`].filter(Boolean).join(" and ");
  const details = [
    compliance(o),
    o.capped_hosts && `Fewer slots than that on ${plural(o.capped_hosts, "host")}.`,
    o.lost_hosts && `${plural(o.lost_hosts, "lost host")} not counted.`,
  ];
  const buttons = !readOnly && [
    o.paused && html`<${Action} key="resume" run=${() => override("POST", o.process, "resume", "Resumed")}>Resume<//>`,
    o.concurrency && html`<${Action} key="reset" run=${() => override("DELETE", o.process, "concurrency", "Reset the concurrency of")}>Reset concurrency<//>`,
  ];
  return html`<${Note} tone="amber" title="${capitalize(settings)} ${where(o.scope)}." aside=${buttons}>
    ${details.filter(Boolean).join(" ")} Changed <${Time} at=${o.changed_at} />.
  <//>`;
}

/** @type {(name: string, scope: string, current?: number) => void} */
const editConcurrency = (name, scope, current) => openForm({
  title: `Concurrency of ${name} ${where(scope)}`,
  label: "Apply",
  fields: html`
    <label>Jobs at once per replica<input name="concurrency" type="number" min="1" max="100000" required autofocus defaultValue=${current} /></label>
    <p class="muted">It replaces the configured value until you reset it${scope === "all_hosts" ? ", also on hosts that start later" : " or the host exits"}.</p>`,
  submit: ({ concurrency }) => override("PUT", name, "concurrency", "Set the concurrency of", { concurrency: Number(concurrency) }),
});

/** @param {{label: string, children: Children[]}} props */
function Group({ label, children }) {
  return children.flat().some(Boolean) && html`<div class="row" role="group" aria-label=${label}><span class="scope">${label}</span>${children}</div>`;
}

/**
 * @param {{process: ProcessStats, scope: Info["fleet"], override?: Override, concurrency?: number}} props
 *   scope is what the fleet routes reach at the moment.
 */
export function ProcessControls({ process: { process: name, state, paused }, scope, override: current, concurrency }) {
  const atBroker = paused != null; // the broker has a pause of its own, for all hosts
  const shared = scope === "all_hosts";
  /** @type {(command: Command, label?: string) => Children} */
  const button = (command, label = capitalize(command)) => html`<${Action} key=${label} run=${() => control(name, command)}>${label}<//>`;
  const resize = html`<button key="concurrency" onClick=${() => editConcurrency(name, scope, current?.concurrency ?? concurrency)}>Set concurrency</button>`;
  const stopped = state === "stopped" || state === "failed";
  return html`<footer class="controls">
    <${Group} label="All hosts">
      ${shared && !current?.paused && html`<${Action} key="pause" run=${() => override("POST", name, "pause", "Paused")}>Pause<//>`}
      ${atBroker && (paused ? button("resume", "Resume queue") : !shared && button("pause", "Pause queue"))}
      ${shared && resize}
      <${Action} key="empty" kind="danger" run=${() => emptyQueue(name)}>Empty queue<//>
    <//>
    <${Group} label="This host">
      ${state && !stopped && !atBroker && !current?.paused && button(state === "paused" ? "resume" : "pause")}
      ${scope === "host" && resize}
      ${state && (stopped ? button("start") : [button("restart"), button("stop")])}
    <//>
  </footer>`;
}
