// The list of problems that need an operator.
import { request } from "../lib/api.js";
import { capitalize } from "../lib/format.js";
import { offline, useResource } from "../lib/resource.js";
import { html, useState } from "../lib/view.js";
import { Action } from "./actions.js";
import { Alert, Note } from "./display.js";
import { openForm, SelectField } from "./form.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Problem, StatusSummary } from "../lib/types.js" */

const reloadMs = 3000;
const shownAtFirst = 5;

/** @type {Record<string, string | undefined>} */
const kindNames = {
  store_down: "stores", store_full: "the stores' memory", broker_down: "brokers", broker_full: "the brokers' space", host_lost: "lost hosts",
  process_failing: "failing processes", no_worker: "workers", paused: "pauses", old_backlog: "backlogs", workflows_stalled: "workflows",
  schedule_overdue: "schedules", schedule_failing: "schedules", config_differs: "the hosts' configs",
  unknown_queue: "other queues", breaker_open: "circuit breakers", slots_busy: "slots", key_blocked: "keys", jobs_dead: "failures", jobs_failing: "failures",
  jobs_lost: "failures", previous_address: "previous addresses", outbox_stalled: "the outbox", store_filling: "the stores' memory",
  workflows_failed: "workflows", ticks_dropped: "schedules", notify_failing: "notifications", connections_low: "connections",
  subscriber_full: "subscribers", few_partitions: "partitions",
};

/** @type {Record<string, number>} */
const silenceHours = { "1 hour": 1, "4 hours": 4, "1 day": 24, "1 week": 168 };

/** @param {Problem} problem */
const silence = ({ id, message }) => openForm({
  title: "Silence this incident",
  label: "Silence",
  fields: html`
    <p>${capitalize(message)}.</p>
    <${SelectField} name="period" label="Stop its posts for" options=${Object.keys(silenceHours)} />
    <p class="muted">The silence ends if the incident gets worse. Its end is still posted.</p>`,
  submit: async ({ period }) => {
    await request("POST", "status/silence", { id, for_ms: silenceHours[period] * 3_600_000 });
    return `Silenced for ${period}.`;
  },
});

/** @param {Problem} problem */
async function liftSilence({ id }) {
  await request("POST", "status/silence", { id, for_ms: 0 });
  return "Lifted the silence.";
}

/** @param {{problem: Problem}} props */
function SilenceButton({ problem }) {
  if (problem.silenced_until) return html`<${Action} run=${() => liftSilence(problem)}>Lift silence<//>`;
  return html`<button onClick=${() => silence(problem)}>Silence</button>`;
}

/**
 * The times are absolute, because a screen reader repeats an alert whenever its text changes.
 * @param {string} time
 */
function dated(time) {
  const date = new Date(time);
  const isToday = date.toDateString() === new Date().toDateString();
  return date.toLocaleString("en-GB", { ...(isToday ? {} : { day: "numeric", month: "short" }), hour: "2-digit", minute: "2-digit" });
}

/** @param {{problem: Problem, canSilence?: boolean}} props */
function Item({ problem, canSilence }) {
  const { severity, message, remedy, page, command, since, silenced_until: until } = problem;
  const title = `${capitalize(severity)}${since ? ` since ${dated(since)}` : ""}${until ? `, silenced until ${dated(until)}` : ""}:`;
  const pageName = page.slice("#/".length).split("?")[0].replaceAll("-", " ");
  const activeTone = severity === "critical" ? "red" : "amber";
  return html`<${Alert} tone=${until ? "muted" : activeTone} title=${title}>
    ${capitalize(message)}.
    <span class="remedy">
      <span>${capitalize(remedy)}.</span><a href=${page}>Show ${pageName}</a><code>${command}</code>
      ${canSilence && html`<${SilenceButton} problem=${problem} />`}
    </span>
  <//>`;
}

/** @param {{unchecked: StatusSummary["unchecked"][number]}} props */
function Gap({ unchecked: { kinds, reason } }) {
  const names = new Set(kinds.map((kind) => kindNames[kind] ?? kind.replaceAll("_", " ")));
  return html`<${Note} tone="muted" title="Not checked: ${[...names].join(", ")}.">${capitalize(reason)}.<//>`;
}

/**
 * Says what the list cannot: that all is well, or what is unknown. Only a current answer is green.
 * @param {{status: Resource<StatusSummary>}} props
 */
function Coverage({ status: { data, error, stale } }) {
  if (offline.use() || error || stale) return html`<${Note} tone="muted" title="The current problems are unknown.">${error?.message}<//>`;
  if (!data) return html`<${Note} tone="muted" title="Checking for problems…" />`;
  if (data.status === "ok") return html`<${Note} tone="green" title="No problems.">Stores, brokers, hosts, queues, jobs, workflows and schedules were checked.<//>`;
  return data.unchecked.map((unchecked) => html`<${Gap} key=${unchecked.reason} unchecked=${unchecked} />`);
}

/** @param {{kinds?: string[], canSilence?: boolean}} props With kinds, it shows only those problems, and nothing if there are none. */
export function Problems({ kinds, canSilence }) {
  /** @type {Resource<StatusSummary>} */
  const status = useResource("status", { everyMs: reloadMs });
  const [expanded, setExpanded] = useState(false);
  const found = (kinds ? status.data?.problems.filter((p) => kinds.includes(p.kind)) : status.data?.incidents) ?? [];
  // A folded list shows only its start, which a silenced problem must not take.
  const problems = [...found.filter((p) => !p.silenced_until), ...found.filter((p) => p.silenced_until)];
  if (kinds && !problems.length) return null;
  const shown = expanded ? problems : problems.slice(0, shownAtFirst);
  const more = problems.length > 1 ? `Show all ${problems.length} problems` : "Show the remedy";
  return html`<section class="problems ${expanded ? "" : "folded"}" aria-label="Problems">
    ${shown.map((problem, i) => html`<${Item} key="${i} ${problem.kind}" problem=${problem} canSilence=${canSilence} />`)}
    ${problems.length > 0 && html`
      <button class=${problems.length > shownAtFirst ? "" : "phone-only"} aria-expanded=${expanded} onClick=${() => setExpanded(!expanded)}>${expanded ? "Show less" : more}</button>`}
    ${!kinds && html`<${Coverage} status=${status} />`}
  </section>`;
}
