import { Action } from "../components/actions.js";
import { editDeadJob } from "../components/dead-letter.js";
import { confirmed } from "../components/dialog.js";
import { Alert, Badge, Card, Facts, JobState, Json, loaded, PageHeader, Payload, Time } from "../components/display.js";
import { openForm } from "../components/form.js";
import { WaitReason } from "../components/wait-reason.js";
import { path, request } from "../lib/api.js";
import { allHosts } from "../lib/fleet.js";
import { clock, duration, errorSummary, number, unknown } from "../lib/format.js";
import { attemptCount, isFinished, isScheduled, isWaiting, priorities, stateLabel } from "../lib/job.js";
import { useResource } from "../lib/resource.js";
import { link, navigate, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { JsonText } from "../lib/json.js" */
/** @import { Attempt, Job, LogLine, PageProps } from "../lib/types.js" */

/** @type {(job: {id: string, process?: string}, suffix?: string) => string} */
const jobURL = ({ id, process }, suffix = "") => withQuery(path`jobs/${id}` + suffix, { process });

/**
 * Formats a time for an input of type datetime-local.
 * @param {Date} time
 */
const localTime = (time) => new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** @param {Job} job */
const reschedule = (job) => openForm({
  title: "Reschedule the job",
  label: "Reschedule",
  fields: html`
    <label>Run at<input name="at" type="datetime-local" step="1" required autofocus
      defaultValue=${localTime(isScheduled(job) && job.run_at ? new Date(job.run_at) : new Date())} /></label>
    <p class="muted">In the time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}. A past time means now.</p>`,
  async submit({ at }) {
    await request("POST", jobURL(job, "/reschedule"), { at: new Date(at).toISOString() });
    return "Rescheduled the job.";
  },
});

/** @param {{job: Job}} props */
function Controls({ job }) {
  async function retry() {
    if (isFinished(job) && !(await confirmed("Run this job again?", `It is ${stateLabel(job.state).toLowerCase()} now.`, "Run again"))) return;
    await request("POST", jobURL(job, "/retry"));
    return "The job is queued.";
  }
  async function startOver() {
    if (!(await confirmed("Start this job over?", "Its checkpoint is dropped, and it runs now from the beginning.", "Start over"))) return;
    await request("POST", withQuery(path`jobs/${job.id}/retry`, { process: job.process, drop_checkpoint: "true" }));
    return "The job is queued.";
  }
  async function cancel() {
    await request("POST", jobURL(job, "/cancel"));
    return "Cancellation requested.";
  }
  async function remove() {
    if (!(await confirmed("Remove this job?", "An unfinished job is cancelled. Its history, log, result and dead letter are deleted.", "Remove"))) return;
    await request("DELETE", jobURL(job));
    navigate("jobs");
    return "Removed the job.";
  }
  return html`
    ${isScheduled(job) && html`<${Action} key="now" run=${retry}>Run now<//>`}
    ${isWaiting(job) && html`<button key="reschedule" onClick=${() => reschedule(job)}>Reschedule</button>`}
    ${isFinished(job) ? html`<${Action} key="again" run=${retry}>Run again<//>` : html`<${Action} key="cancel" run=${cancel}>Cancel job<//>`}
    ${job.state === "dead" && html`<${Action} key="edit" run=${() => editDeadJob(job)}>Edit payload<//>`}
    ${job.checkpoint !== undefined && (isFinished(job) || isScheduled(job)) && html`<${Action} key="over" run=${startOver}>Start over<//>`}
    <${Action} key="delete" kind="danger" run=${remove}>Remove<//>`;
}

/** @param {{job: Job}} props */
function ProgressRing({ job: { state, progress } }) {
  const percent = state === "complete" ? 100 : progress.percent;
  return html`<div class="ring" data-tone=${state} role="progressbar" aria-label="Progress" aria-valuenow=${percent}>
    <svg viewBox="0 0 100 100">
      <circle cx="50" cy="50" r="45" />
      <circle cx="50" cy="50" r="45" pathLength="100" stroke-dashoffset=${100 - percent} transform="rotate(-90 50 50)" />
      <text x="50" y="57">${percent || progress.total ? `${percent}%` : unknown}</text>
    </svg>
    ${progress.total > 0 && html`<small>${number(progress.done)} of ${number(progress.total)}</small>`}
  </div>`;
}

/** @param {Job} job */
function workflowLink(job) {
  const meta = job.meta?.members();
  const [id, step] = [meta?.workflowId?.string(), meta?.workflowStep?.string()];
  if (!id) return;
  return html`<a href=${link("workflow", { id })}>${id}</a>${step && html`<small>step ${step}</small>`}`;
}

/** @param {{job: Job}} props */
function Summary({ job }) {
  /** @param {string} [at] */
  const time = (at) => at && html`<${Time} at=${at} />`;
  return html`<section class="card summary">
    <${ProgressRing} job=${job} />
    <${Facts} facts=${{
      State: html`<${JobState} state=${job.cancelled && !isFinished(job) ? "Cancelling" : job.state} />`,
      Reason: isWaiting(job) ? undefined : job.reason,
      Process: html`<a href=${link("jobs", { process: job.process })}>${job.process}</a>`,
      Workflow: workflowLink(job),
      Priority: priorities.get(job.priority),
      Attempt: attemptCount(job),
      Created: time(job.created_at),
      Due: isScheduled(job) ? time(job.run_at) : undefined,
      Started: time(job.started_at),
      Finished: time(job.finished_at),
    }} />
  </section>`;
}

/**
 * Reports whether the host of an attempt has stopped sending heartbeats.
 * @type {(attempt: Attempt, fleet: PageProps["fleet"]) => boolean}
 */
const isHostLost = (attempt, fleet) => {
  const hosts = allHosts(fleet)?.hosts.filter((h) => `${h.name}:${h.pid}` === attempt.worker) ?? [];
  return hosts.length > 0 && hosts.every((h) => h.health === "lost");
};

/**
 * @param {Attempt} attempt
 * @param {PageProps["fleet"]} fleet
 */
function attemptItem(attempt, fleet) {
  const open = isHostLost(attempt, fleet) ? "lost" : "active";
  const outcome = attempt.outcome === "requeued" ? "failed" : (attempt.outcome ?? open);
  const end = attempt.finished_at ? Date.parse(attempt.finished_at) : Date.now();
  const ran = attempt.finished_at || outcome === "active" ? duration(Math.max(end - Date.parse(attempt.started_at), 0) / 1000) : "duration unknown";
  return html`<li data-tone=${outcome}>
    <div class="row"><b>Attempt ${attempt.number}</b><${Badge} state=${outcome === "active" ? "running" : outcome} tone=${outcome} /></div>
    <small>${clock(attempt.started_at)} · ${ran} · ${attempt.worker}</small>
    ${attempt.error && html`<pre class="error" tabindex="0">${attempt.error}</pre>`}
  </li>`;
}

/** @param {{job: Job}} props */
function Log({ job }) {
  /** @type {Resource<LogLine[]>} */
  const log = useResource(jobURL(job, "/logs"));
  /** @param {LogLine} line */
  const row = (line) => html`<span class="muted">${clock(line.time)}</span>${`  ${line.text}\n`}`;
  return loaded(log, (lines) =>
    lines.length ? html`<pre class="log" role="log" tabindex="0"><span>${lines.map(row)}</span></pre>` : html`<p class="muted">No log lines.</p>`);
}

/** @param {{title: string, value?: JsonText}} props */
function ValueCard({ title, value }) {
  return value !== undefined && html`<${Card} title=${title}><${Json} value=${value} /><//>`;
}

/** @param {{job: Job, fleet: PageProps["fleet"], readOnly: boolean}} props */
function JobDetails({ job, fleet, readOnly }) {
  return html`
    <${PageHeader} title=${job.type} subtitle=${html`<code>${job.id}</code>`}>${!readOnly && html`<${Controls} job=${job} />`}<//>
    ${job.state === "dead" && html`<${Alert} title="Failed permanently.">${errorSummary(job.error)}<//>`}
    ${isWaiting(job) && html`<${WaitReason} job=${job} fleet=${fleet} />`}
    <${Summary} job=${job} />
    <div class="columns">
      <div class="stack">
        ${job.state === "dead" && job.error && job.error !== job.attempts?.at(-1)?.error && html`
          <${Card} title="Error"><pre class="error" tabindex="0">${job.error}</pre><//>`}
        <${Card} title="Attempts">
          ${job.attempts?.length ? html`<ol class="timeline">${job.attempts.map((a) => attemptItem(a, fleet))}</ol>` : html`<p class="muted">The job has not run.</p>`}
        <//>
        <${Card} title="Log"><${Log} job=${job} /><//>
      </div>
      <div class="stack">
        <${Card} title="Payload"><${Payload} payload=${job.payload} /><//>
        <${ValueCard} title="Result" value=${job.result} />
        <${ValueCard} title="Checkpoint" value=${job.checkpoint} />
        <${ValueCard} title="Progress data" value=${job.progress.data} />
        <${ValueCard} title="Meta" value=${job.meta?.text === "{}" ? undefined : job.meta} />
        <${ValueCard} title="Origin" value=${job.origin} />
      </div>
    </div>`;
}

/** @param {PageProps} props */
export function JobPage({ info, fleet, query: { id = "", process } }) {
  /** @type {Resource<Job>} */
  const job = useResource(jobURL({ id, process }));
  if (job.error?.status === 404) {
    return html`<${PageHeader} title="Job not found" subtitle="It was deleted, its retention period ended, or it was never tracked." />`;
  }
  return loaded(job, (data) => html`<${JobDetails} key=${`${data.process} ${data.id}`} job=${data} fleet=${fleet} readOnly=${info.read_only} />`);
}
