// Circuit breakers, with the controls that pause and resume one key.
import { path, request } from "../lib/api.js";
import { useResource } from "../lib/resource.js";
import { link } from "../lib/router.js";
import { html } from "../lib/view.js";
import { Action, warn } from "./actions.js";
import { Alert, Badge, Card, Time } from "./display.js";
import { openForm } from "./form.js";
import { table } from "./table.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Breaker, BreakerList, BreakerSetting } from "../lib/types.js" */

const shownBreakers = 50;
const tones = { open: "red", recovering: "amber", closed: "green" };
const causes = { failures: "Jobs keep failing", retry_after: "The service asked for a pause", operator: "Set by an operator" };

/** @param {string} process @param {string} key */
const nameOf = (process, key) => (key ? `${key} of ${process}` : process);

/** @param {BreakerSetting} setting */
const openBreaker = ({ process, by }) => openForm({
  title: `Pause jobs of ${process} on all hosts`,
  label: "Open breaker",
  fields: html`
    ${by && html`<label>${by === "type" ? "Job type" : by}<input name="key" required autofocus /></label>`}
    <label>Minutes (empty: until it is closed)<input name="minutes" type="number" min="1" max="525600" /></label>
    <label>Note for other operators<input name="note" maxlength="300" /></label>
    <p class="muted">The jobs wait without using attempts. Running jobs finish.</p>`,
  submit: async ({ key, minutes, note }) => {
    /** @type {Breaker} */
    const { warning } = await request("POST", path`processes/${process}/breakers/open`, { key, for_ms: Number(minutes) * 60_000, note });
    const opened = `Opened the breaker for ${nameOf(process, key ?? "")}.`;
    if (!warning) return opened;
    warn(`${opened} But ${warning}.`);
    return undefined;
  },
});

/** @param {Breaker} breaker */
async function closeBreaker({ process, key }) {
  await request("POST", path`processes/${process}/breakers/close`, { key });
  return `Closed the breaker for ${nameOf(process, key)}.`;
}

/** @param {Breaker} b */
function why(b) {
  const text = [b.cause && causes[b.cause], b.detail].filter(Boolean).join(": ");
  return html`${text}${b.job_id && html`<small><a href=${link("job", { id: b.job_id, process: b.process })}>Open the job</a></small>`}`;
}

/** @param {Breaker} b */
function nextStep(b) {
  if (b.probing) return "A probe is running";
  if (b.probe_at) return Date.parse(b.probe_at) > Date.now() ? html`Probe <${Time} at=${b.probe_at} />` : "Probe with the next job";
  return b.until ? html`Ends <${Time} at=${b.until} />` : "Until it is closed";
}

/** @param {{setting: BreakerSetting, breakers: Breaker[], readOnly: boolean}} props */
function BreakerCard({ setting, breakers, readOnly }) {
  const pause = !readOnly && html`<button onClick=${() => openBreaker(setting)}>${setting.by ? "Pause a key" : "Open breaker"}</button>`;
  const hidden = breakers.length - shownBreakers;
  return html`<${Card} title="Breakers of ${setting.process}" aside=${pause}>
    ${table(breakers.slice(0, shownBreakers), (b) => b.key, [
      { name: "Key", kind: "title", cell: (b) => b.key || html`<span class="muted">${b.by ? "No value" : "Whole process"}</span>` },
      { name: "State", cell: (b) => html`<${Badge} state=${b.state} tone=${tones[b.state]} />` },
      { name: "Since", cell: (b) => html`<${Time} at=${b.since} />` },
      { name: "Why", kind: "text", cell: why },
      { name: "Next", cell: nextStep },
      { name: "Actions", kind: "actions", cell: (b) => !readOnly && b.state === "open" && html`<${Action} run=${() => closeBreaker(b)}>Close<//>` },
    ])}
    ${hidden > 0 && html`<p class="muted">${hidden} more are not shown. Run: <code>consumer breakers ls</code></p>`}
  <//>`;
}

/**
 * Shows the processes that have a breaker which is not closed, or else those that have none.
 * @param {{readOnly: boolean, closed?: boolean}} props
 */
export function BreakerCards({ readOnly, closed }) {
  /** @type {Resource<BreakerList>} */
  const { data, error } = useResource("breakers");
  if (error) return !closed && html`<${Alert} title="Cannot read the circuit breakers.">${error.message}<//>`;
  if (!data) return null;
  const of = (/** @type {BreakerSetting} */ s) => data.items.filter((b) => b.process === s.process);
  if (!closed) {
    return data.processes.filter((s) => of(s).length).map((s) => html`<${BreakerCard} key=${s.process} setting=${s} breakers=${of(s)} readOnly=${readOnly} />`);
  }
  const calm = data.processes.filter((s) => !of(s).length);
  return calm.length > 0 && html`<${Card} title="Closed breakers">
    ${table(calm, (s) => s.process, [
      { name: "Process", kind: "title", cell: (s) => s.process },
      { name: "One breaker for", cell: (s) => (s.by ? `each ${s.by}` : "the whole process") },
      { name: "Actions", kind: "actions", cell: (s) => !readOnly && html`<button onClick=${() => openBreaker(s)}>${s.by ? "Pause a key" : "Open breaker"}</button>` },
    ])}
  <//>`;
}
