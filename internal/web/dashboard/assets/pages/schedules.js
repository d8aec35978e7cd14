import { Action } from "../components/actions.js";
import { confirmed } from "../components/dialog.js";
import { Alert, Badge, Empty, loaded, PageHeader, Time } from "../components/display.js";
import { Choice, Filters, Search } from "../components/filters.js";
import { JsonField, openForm, parseField, SelectField } from "../components/form.js";
import { Pager, table } from "../components/table.js";
import { path, request } from "../lib/api.js";
import { unknown } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { link, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { Page, PageProps, Schedule } from "../lib/types.js" */

const stateTones = { active: "green", paused: "amber", shadowed: "amber", overdue: "red", failing: "red", unknown: "muted" };

/** @param {Schedule} s */
const keyOf = (s) => `${s.source} ${s.name}`;

/**
 * Shortens a duration such as 1h0m0s to 1h.
 * @param {Schedule} s
 */
const interval = (s) => s.every?.replace(/(?<=[hm])0[ms]/g, "");

/**
 * @param {Schedule} s
 * @param {boolean} tracking
 */
async function run({ name, process }, tracking) {
  const { job_id: id } = await request("POST", path`schedules/${name}/run`);
  return html`Published job ${tracking ? html`<a href=${link("job", { id, process })}>${id}</a>` : id}.`;
}

/** @param {Schedule} s */
async function togglePause({ name, paused }) {
  /** @type {Schedule} */
  const changed = await request("POST", path`schedules/${name}/${paused ? "resume" : "pause"}`);
  return `${changed.paused ? "Paused" : "Resumed"} ${name}.`;
}

/** @param {Schedule} s */
async function remove({ name }) {
  if (!(await confirmed(`Delete the schedule ${name}?`, "Jobs that it has already published still run.", "Delete"))) return;
  await request("DELETE", path`schedules/${name}`);
  return `Deleted ${name}.`;
}

/** @param {Schedule} s */
const definitionOf = (s) => JSON.stringify([s.type, s.process, s.cron, s.every, s.timezone, s.missed, s.payload_text, s.meta?.text]);

/**
 * Keeps a form, which saves all its fields, from undoing what somebody has changed since it was opened.
 * @param {Schedule} shown
 */
async function refuseIfChanged(shown) {
  const stored = await request("GET", path`schedules/${shown.name}`).catch(() => shown); // Saving reports the error.
  if (definitionOf(stored) !== definitionOf(shown)) throw new Error("Somebody has changed this schedule meanwhile. Close the form and edit it again.");
}

/**
 * Opens the form for a new schedule, or for changing one.
 * @param {string[]} processes
 * @param {Schedule} [s]
 */
const edit = (processes, s) => openForm({
  title: s ? `Edit ${s.name}` : "New schedule",
  label: "Save",
  fields: html`
    ${!s && html`<label>Name<input name="name" required autofocus maxlength="120" placeholder="invoice-customer-42" /></label>`}
    <div class="columns">
      <label>Job type<input name="type" required autofocus=${Boolean(s)} defaultValue=${s?.type} /></label>
      <${SelectField} name="process" label="Process" options=${[...new Set([...processes, ...(s ? [s.process] : [])])]} selected=${s?.process} />
      <label>Cron<input name="cron" placeholder="0 3 * * *" defaultValue=${s?.cron} /></label>
      <label>Or every<input name="every" placeholder="10m" defaultValue=${s && interval(s)} /></label>
      <label>Time zone of cron<input name="timezone" placeholder="UTC" defaultValue=${s?.timezone === "UTC" ? "" : s?.timezone} /></label>
      <${SelectField} name="missed" label="Missed runs" options=${["latest", "all", "skip"]} selected=${s?.missed} />
    </div>
    <${JsonField} name="payload" label="Payload" rows=${4} text=${s?.payload_text} />
    <${JsonField} name="meta" label="Meta" rows=${2} text=${s?.meta?.text} />`,
  async submit({ payload, meta, ...fields }) {
    const body = { ...fields, payload: parseField(payload, "payload"), meta: parseField(meta, "meta") };
    if (s) await refuseIfChanged(s);
    const { name } = await (s ? request("PUT", path`schedules/${s.name}?must_exist=true`, body) : request("POST", "schedules", body));
    return `Saved ${name}.`;
  },
});

/** @param {{schedule: Schedule, processes: string[], tracking: boolean}} props */
function Controls({ schedule: s, processes, tracking }) {
  return html`<div class="row">
    ${!s.shadowed && html`
      <${Action} run=${() => run(s, tracking)}>Run now<//>
      <${Action} run=${() => togglePause(s)}>${s.paused ? "Resume" : "Pause"}<//>
      ${s.source === "runtime" && html`<button onClick=${() => edit(processes, s)}>Edit</button>`}`}
    ${s.source === "runtime" && html`<${Action} kind="danger" run=${() => remove(s)}>Delete<//>`}
  </div>`;
}

/** @param {Schedule} s */
function droppedTicks({ dropped }) {
  if (!dropped) return null;
  const count = `${dropped.at_least ? "At least " : ""}${dropped.ticks} ${dropped.ticks === 1 ? "tick" : "ticks"}`;
  return html`<small class="error clamp">${count} dropped, the last due <${Time} at=${dropped.last} />: <bdi>${dropped.cause}</bdi></small>`;
}

/** @param {Schedule} s */
function title(s) {
  const lastJob = s.last_job_error && `The latest job has died: ${s.last_job_error}`;
  const problem = s.shadowed ? "The configuration has a schedule of this name, which runs instead." : s.error ?? lastJob;
  return html`${s.name}<small>${s.type} · ${s.process}</small>${problem && html`<small class="error clamp">${problem}</small>`}${droppedTicks(s)}`;
}

/** @param {PageProps} props */
export function SchedulesPage({ info, query: { q, process, source, state, cursor } }) {
  /** @type {Resource<Page<Schedule> & {error?: string}>} */
  const schedules = useResource(withQuery("schedules", { q, process, source, state, cursor, limit: "25" }), {
    isCostly: Boolean(q || process || state), rows: ({ items }) => items.map(keyOf),
  });
  const processes = useProcesses()?.map((p) => p.process);
  /** @param {Schedule} s */
  function lastRun(s) {
    const time = html`<${Time} at=${s.last_run} />`;
    return info.tracking && s.last_job_id ? html`<a href=${link("job", { id: s.last_job_id, process: s.process })}>${time}</a>` : time;
  }
  /** @type {Column<Schedule>[]} */
  const columns = [
    { name: "Schedule", kind: "title", cell: title },
    { name: "State", cell: (s) => html`
      <${Badge} state=${s.state} tone=${stateTones[s.state]} />
      <small>${s.source === "config" ? "from the config" : "set at run time"}</small>` },
    { name: "When", cell: (s) => (s.cron ? html`<code>${s.cron}</code><small>${s.timezone}</small>` : `every ${interval(s)}`) },
    { name: "Last run", cell: lastRun },
    { name: "Next run", cell: (s) => (s.paused || s.shadowed ? unknown : html`<${Time} at=${s.next_run} />`) },
  ];
  if (!info.read_only) columns.push({ name: "Actions", kind: "buttons", cell: (s) => html`<${Controls} schedule=${s} processes=${processes ?? []} tracking=${info.tracking} />` });
  return html`
    <${PageHeader} title="Schedules" subtitle="Jobs that are published periodically. Schedules from the config can only be paused.">
      ${!info.read_only && processes && html`<button class="primary" onClick=${() => edit(processes)}>New schedule</button>`}
    <//>
    ${schedules.data?.error && html`<${Alert} title="States, last runs and run-time schedules are unknown.">${schedules.data.error}<//>`}
    <${Filters}>
      <${Search} name="q" label="Search names" />
      <${Choice} name="process" label="Process" options=${processes} />
      <${Choice} name="source" label="Source" options=${["config", "runtime"]} />
      <${Choice} name="state" label="State" options=${["active", "paused"]} />
    <//>
    <section class="card">
      ${loaded(schedules, ({ items, next_cursor }) => {
        if (items.length) return table(items, keyOf, columns);
        if (next_cursor) return html`<${Empty} icon="schedules" title="No match so far">The next page searches further schedules.<//>`;
        if (q || process || source || state || cursor) return html`<${Empty} icon="schedules" title="No matching schedules">Try a wider filter.<//>`;
        return html`<${Empty} icon="schedules" title="No schedules">Create one, or add a <code>schedules:</code> section to the configuration.<//>`;
      })}
      <${Pager} next=${schedules.data?.next_cursor} />
    </section>`;
}
