import { Action, perform } from "../components/actions.js";
import { emptyQueue, runBulk } from "../components/bulk.js";
import { Empty, isHidden, JobState, loaded, Note, PageHeader, Time } from "../components/display.js";
import { asBody, CauseFilter, Choice, ContentSearch, Filters, Tabs, Where } from "../components/filters.js";
import { openForm, SelectField } from "../components/form.js";
import { NewJob } from "../components/new-job.js";
import { checkboxes, Pager, table } from "../components/table.js";
import { hidesContents } from "../lib/api.js";
import { duration, errorSummary, plural, sum } from "../lib/format.js";
import { attemptCount, isScheduled, isWaiting, priorities, stateLabel, states } from "../lib/job.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { link, navigate, withQuery } from "../lib/router.js";
import { html, useState } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { Query } from "../lib/router.js" */
/** @import { Job, Page, PageProps } from "../lib/types.js" */

const pageSize = 25;

/** @param {Job} job */
function details(job) {
  const { percent, total } = job.progress;
  if (job.state === "active" && total) return html`<progress max="100" value=${percent} aria-label="Progress" />${percent}%`;
  if (job.reason && isWaiting(job) && job.state !== "failed") return html`<span class="clamp">Waits: ${job.reason}</span>`;
  if (job.error && job.state !== "complete") return html`<span class="clamp error">${errorSummary(job.error)}</span>`;
  if (isHidden(job.payload)) return html`<span class="muted">Payload hidden</span>`;
  return html`<code class="clamp muted">${job.payload?.text.slice(0, 200)}</code>`;
}

/** @param {Job} job */
function nextRun({ run_at: at }) {
  const overdue = Math.trunc((Date.now() - Date.parse(at ?? "")) / 1000);
  return overdue > 0 ? `due for ${duration(overdue)}` : html`runs <${Time} at=${at} />`;
}

/**
 * The time of the latest attempt, which may still be running.
 * @param {Job} job
 */
function runTime(job) {
  const latest = job.attempts?.at(-1);
  if (!latest || (!latest.finished_at && job.state !== "active")) return "";
  const end = latest.finished_at ? Date.parse(latest.finished_at) : Date.now();
  return duration(Math.max(end - Date.parse(latest.started_at), 0) / 1000);
}

/** @type {Column<Job>[]} */
const columns = [
  { name: "Job", kind: "title", cell: (job) => html`<a href=${link("job", { id: job.id, process: job.process })}>${job.type}</a><small><code>${job.id}</code></small>` },
  { name: "State", cell: (job) => html`<${JobState} state=${job.state} />${isScheduled(job) && html`<small>${nextRun(job)}</small>`}` },
  { name: "Process", cell: (job) => html`${job.process}${job.priority !== 0 && html`<small>${priorities.get(job.priority)} priority</small>`}` },
  { name: "Details", kind: "text", cell: details },
  { name: "Run time", kind: "number", cell: runTime },
  { name: "Created", kind: "number", cell: (job) => html`<${Time} at=${job.created_at} />${job.attempt > 1 && html`<small>attempt ${attemptCount(job)}</small>`}` },
];

/** Each action, with the states that it does not apply to. */
const actions = [
  { verb: "Retry", past: "Retried", except: ["inactive", "active"], effect: "Finished jobs run again. Delayed and retrying jobs run now." },
  { verb: "Cancel", past: "Cancelled", except: ["complete", "dead", "discarded"], effect: "Waiting jobs are discarded. Running jobs are asked to stop." },
  { verb: "Remove", past: "Removed", except: [], effect: "Unfinished jobs are cancelled. Records, logs, results and dead letters are deleted permanently." },
];

/** @param {Job} job */
const keyOf = (job) => `${job.process} ${job.id}`;

/** @param {{jobs: Job[], filter: Query, isWhole: boolean, readOnly: boolean}} props isWhole means that there is no other page. */
function Rows({ jobs, filter, isWhole, readOnly }) {
  const [checked, setChecked] = useState(/** @type {string[]} */ ([]));
  if (readOnly) return table(jobs, keyOf, columns);
  const selected = jobs.filter((job) => checked.includes(keyOf(job)));
  // Two processes can have jobs with the same id.
  const bodies = !selected.length ? [{ ...asBody(filter), all: true }] : [...new Set(selected.map((job) => job.process))]
    .map((process) => ({ ...asBody(filter), process, ids: selected.filter((job) => job.process === process).map((job) => job.id) }));
  const scope = selected.length ? "selected" : Object.values(filter).some(Boolean) ? "all matching" : "all";
  // A completed job runs again only if it is selected.
  const mayMatchCompleted = jobs.some((job) => job.state === "complete") || (!filter.state && !isWhole);
  const offered = actions
    .filter((a) => !a.except.includes(filter.state ?? ""))
    .filter((a) => a.verb !== "Retry" || selected.length > 0 || !mayMatchCompleted);
  /** @param {typeof actions[number]} action */
  async function run(action) {
    const text = await runBulk({ ...action, steps: bodies.map((body) => ({ url: `job-actions/${action.verb.toLowerCase()}`, body })) });
    if (text) setChecked([]);
    return text;
  }
  return html`
    <header class=${selected.length ? "" : "unselected"}>
      <span class="muted">${selected.length ? `${selected.length} selected` : `${jobs.length} shown, newest first`}</span>
      <div class="row">${offered.map((a) => html`
        <${Action} key=${a.verb} kind=${a.verb === "Remove" ? "danger" : undefined} run=${() => run(a)}>${a.verb} ${scope}<//>`)}
      </div>
    </header>
    ${table(jobs, keyOf, [checkboxes(jobs, keyOf, selected.map(keyOf), setChecked), ...columns])}`;
}

/** @param {Query} filter The server has to read jobs for a search. */
const isSearch = ({ q, where, priority, cause }) => Boolean(q || where || priority || cause);

/** @param {{query: Query, readOnly: boolean}} props */
function JobList({ query: { state, process, type, priority, q, where, cause, cursor }, readOnly }) {
  const filter = { state, process, type, priority, q, where, cause };
  const scans = isSearch(filter);
  /** @type {Resource<Page<Job> & {unchecked?: number}>} */
  const page = useResource(withQuery("jobs", { ...filter, cursor, limit: String(pageSize) }), { isCostly: scans, rows: ({ items }) => items.map(keyOf) });
  const { items: shown = [], next_cursor: next, unchecked = 0 } = page.data ?? {};
  return html`
  ${unchecked > 0 && html`<${Note} title=${`${plural(unchecked, "job")} could not be compared.`}>The payload or meta is not stored.<//>`}
  ${next && shown.length > 0 && shown.length < pageSize && html`<${Note} title="There may be more matches.">The next page searches older jobs.<//>`}
  <section class="card jobs">
    ${loaded(page, ({ items, next_cursor }) => {
      if (items.length) return html`<${Rows} jobs=${items} filter=${filter} isWhole=${!cursor && !next_cursor} readOnly=${readOnly} />`;
      if (next_cursor) return html`<${Empty} icon="jobs" title="No match so far">The next page searches older jobs.<//>`;
      if (scans || type || process) return html`<${Empty} icon="jobs" title="No matching jobs">Try a wider filter.<//>`;
      if (state) return html`<${Empty} icon="jobs" title="No ${stateLabel(state).toLowerCase()} jobs">This list updates by itself.<//>`;
      return html`<${Empty} icon="jobs" title="No jobs yet">Jobs appear here as soon as they are published.<//>`;
    })}
    <${Pager} next=${page.data?.next_cursor} />
  </section>`;
}

/** @type {(processes: string[], selected?: string) => void} */
const chooseQueue = (processes, selected) => openForm({
  title: "Empty a queue",
  label: "Count the jobs",
  fields: html`<${SelectField} name="process" label="Process" options=${processes} selected=${selected} />`,
  submit: async ({ process }) => void perform(() => emptyQueue(process)),
});

/** @param {{query: Query, processes?: string[], readOnly: boolean, allProcesses: boolean}} props */
function TrackedJobs({ query, processes, readOnly, allProcesses }) {
  const { process, type, priority, q, where, cause } = query;
  /** @type {Resource<Record<string, number> & {incomplete?: boolean}>} */
  const { data, error } = useResource(withQuery("job-counts", { process, type, priority, q, where, cause }), { isCostly: isSearch(query) });
  const counts = error ? undefined : data;
  /** @type {Resource<string[]>} */
  const types = useResource(allProcesses ? "job-types" : "", { everyMs: 2000 });
  const tabs = [
    { value: "", label: "All", count: sum(Object.keys(states).map((state) => counts?.[state])) },
    ...Object.keys(states).map((state) => ({ value: state, label: stateLabel(state), count: counts?.[state] })),
  ];
  return html`
    <${Tabs} name="state" current=${query.state ?? ""} tabs=${tabs} atLeast=${counts?.incomplete} />
    <${Filters} folds=${["where", "process", "type", "priority"]}>
      <${ContentSearch} name="q" label="Search id, payload, meta or error" />
      <${Where} />
      <${Choice} name="process" label="Process" options=${processes} />
      <${Choice} name="type" label="Type" options=${types.data} />
      <${Choice} name="priority" label="Priority" options=${[...priorities.values()]} />
    <//>
    <${CauseFilter} />
    <${JobList} query=${query} readOnly=${readOnly} />`;
}

/** This stands in for the search, which the scope support cannot use. */
const openByID = () => openForm({
  title: "Open a job",
  label: "Open",
  fields: html`<label>Job id<input name="id" required autofocus autocapitalize="off" /></label>`,
  submit: async ({ id }) => void navigate("job", { id }),
});

/** @param {PageProps} props */
export function JobsPage({ info, query }) {
  const processes = useProcesses()?.map((p) => p.process);
  const meaning = states[query.state ?? ""]?.meaning;
  return html`
    <${PageHeader} title="Jobs" subtitle=${meaning ?? "Jobs of all hosts."}>
      ${!info.read_only && processes && html`<button onClick=${() => chooseQueue(processes, query.process)}>Empty a queue</button>`}
      ${hidesContents(info.access) && info.tracking && html`<button onClick=${openByID}>Open by id</button>`}
      ${info.can_publish && processes && html`<${NewJob} processes=${processes} tracking=${info.tracking} filter=${query} />`}
    <//>
    ${info.tracking ? html`<${TrackedJobs} query=${query} processes=${processes} readOnly=${info.read_only} allProcesses=${!info.access.processes} />` : html`
      <section class="card"><${Empty} icon="jobs" title="Job tracking is off">
        Add <code>tracking: {transport: redis}</code> or <code>tracking: {store: memory}</code> to the configuration and restart.
      <//></section>`}`;
}
