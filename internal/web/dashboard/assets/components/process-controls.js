// The controls of a process, grouped by the hosts that they reach.
import { path, request } from "../lib/api.js";
import { capitalize, number, plural } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Action } from "./actions.js";
import { emptyQueue } from "./bulk.js";
import { confirmed } from "./dialog.js";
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
 * The answer to a command says which hosts it has reached.
 * @param {string} name
 * @param {Command} command
 */
async function control(name, command) {
  const warning = "Running jobs finish. This host then reports not ready until the process is started again.";
  if (command === "stop" && !(await confirmed(`Stop ${name} on this host?`, warning, "Stop"))) return;
  const { scope, paused } = await request("POST", path`processes/${name}/${command}`);
  if (command === "resume" && paused) throw new Error(`${name} is still paused, as the application has asked.`);
  return `${pastTense[command]} ${name} ${where(scope)}.`;
}

/**
 * @param {string} method
 * @param {string} name
 * @param {string} done what was done to the process
 * @param {object} [body]
 */
async function changeConcurrency(method, name, done, body) {
  /** @type {Override} */
  const result = await request(method, path`fleet/processes/${name}/concurrency`, body);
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
    o.paused && html`<${Action} key="resume" run=${() => control(o.process, "resume")}>Resume<//>`,
    o.concurrency && html`<${Action} key="reset" run=${() => changeConcurrency("DELETE", o.process, "Reset the concurrency of")}>Reset concurrency<//>`,
  ];
  return html`<${Note} tone="amber" title="${capitalize(settings)} ${where(o.scope)}." aside=${buttons}>
    ${details.filter(Boolean).join(" ")} ${o.changed_at && html`Changed <${Time} at=${o.changed_at} />.`}
  <//>`;
}

/** @type {(name: string, scope: string, current?: number) => void} */
const editConcurrency = (name, scope, current) => openForm({
  title: `Concurrency of ${name} ${where(scope)}`,
  label: "Apply",
  fields: html`
    <label>Jobs at once per replica<input name="concurrency" type="number" min="1" max="100000" required autofocus defaultValue=${current} /></label>
    <p class="muted">It replaces the configured value until you reset it${scope === "all_hosts" ? ", also on hosts that start later" : " or the host exits"}.</p>`,
  submit: ({ concurrency }) => changeConcurrency("PUT", name, "Set the concurrency of", { concurrency: Number(concurrency) }),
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
  const shared = scope === "all_hosts";
  const pausesAll = shared || paused != null; // The broker may keep the pause.
  /** @type {(command: Command) => Children} */
  const button = (command) => html`<${Action} key=${command} run=${() => control(name, command)}>${capitalize(command)}<//>`;
  const resize = html`<button key="concurrency" onClick=${() => editConcurrency(name, scope, current?.concurrency ?? concurrency)}>Set concurrency</button>`;
  // The note of an override has its own button.
  const pause = !current?.paused && button(paused || state === "paused" ? "resume" : "pause");
  const stopped = state === "stopped" || state === "failed";
  return html`<footer class="controls">
    <${Group} label="All hosts">
      ${pausesAll && pause}
      ${shared && resize}
      <${Action} key="empty" kind="danger" run=${() => emptyQueue(name)}>Empty queue<//>
    <//>
    <${Group} label="This host">
      ${state && !stopped && !pausesAll && pause}
      ${scope === "host" && resize}
      ${state && (stopped ? button("start") : [button("restart"), button("stop")])}
    <//>
  </footer>`;
}
