import { Chart } from "../components/chart.js";
import { Card, Empty, loaded, PageHeader, Tiles } from "../components/display.js";
import { Choice, Filters, Tabs } from "../components/filters.js";
import { ScopeNote } from "../components/process.js";
import { table } from "../components/table.js";
import { capitalize, duration, number } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { link, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Series } from "../components/chart.js" */
/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { Query } from "../lib/router.js" */
/** @import { Figures, PageProps, Timeline, TimelinePoint } from "../lib/types.js" */

const reloadMs = 10_000;
const otherType = "(other)";
const ranges = [{ value: "1h", label: "Hour" }, { value: "1d", label: "Day" }, { value: "1w", label: "Week" }];

/** @type {(f: Figures, count: number) => number} */
const perMinute = (f, count) => count && (f.rate * 60 * count) / (f.completed + f.discarded + f.dead);

/** @type {Series[]} */
const throughput = [
  { label: "Completed", color: "green", value: (/** @type {Figures} */ f) => perMinute(f, f.completed) },
  { label: "Discarded", color: "muted", value: (/** @type {Figures} */ f) => perMinute(f, f.discarded) },
];
/** @type {Series[]} */
const failures = [
  { label: "Failed attempts", color: "amber", value: (/** @type {Figures} */ f) => f.failure_rate * 60 },
  { label: "Dead", color: "red", value: (/** @type {Figures} */ f) => perMinute(f, f.dead) },
];
// These peaks cannot be added, because one job can be part of each at different times.
/** @type {Series[]} */
const backlog = [
  { label: "Ready", color: "accent", value: (/** @type {TimelinePoint} */ p) => p.ready },
  { label: "In workers", color: "blue", value: (/** @type {TimelinePoint} */ p) => p.in_flight },
  { label: "Delayed or retrying", color: "amber", value: (/** @type {TimelinePoint} */ p) => p.delayed },
];

/** @type {(kind: "wait" | "run") => Series[]} */
const percentiles = (kind) => [
  { label: "p50", color: "blue", value: (/** @type {Figures} */ f) => f[`${kind}_p50_seconds`] },
  { label: "p95", color: "accent", value: (/** @type {Figures} */ f) => f[`${kind}_p95_seconds`] },
];

/** @type {Column<Figures>[]} */
const figureColumns = [
  { name: "Completed", kind: "number", cell: (f) => number(f.completed) },
  { name: "Discarded", kind: "number", cell: (f) => number(f.discarded) },
  { name: "Dead", kind: "number", cell: (f) => number(f.dead) },
  { name: "Failed attempts", kind: "number", cell: (f) => number(f.failed) },
  { name: "Wait p50", kind: "number", cell: (f) => duration(f.wait_p50_seconds) },
  { name: "Wait p95", kind: "number", cell: (f) => duration(f.wait_p95_seconds) },
  { name: "Run p50", kind: "number", cell: (f) => duration(f.run_p50_seconds) },
  { name: "Run p95", kind: "number", cell: (f) => duration(f.run_p95_seconds) },
];

/** @param {{timeline: Timeline, query: Query}} props */
function Report({ timeline: { total, points, processes, types = [] }, query }) {
  if (!(total.completed + total.discarded + total.failed) && !points.some((p) => p.ready || p.in_flight || p.delayed)) {
    return html`<section class="card"><${Empty} icon="history" title="No jobs in this period">Hosts add their jobs to the history as they finish.<//></section>`;
  }
  const share = (100 * total.failed) / (total.completed + total.discarded + total.failed || 1);
  return html`
    <${Tiles} tiles=${[
      { label: "Completed", tone: "complete", value: number(total.completed), hint: "finished successfully" },
      { label: "Discarded", tone: "discarded", value: number(total.discarded), hint: "cancelled, expired or dropped" },
      { label: "Failed attempts", tone: "amber", value: number(total.failed), hint: `${number(share)}% of all attempts` },
      { label: "Dead", tone: "dead", value: number(total.dead), hint: "failed permanently" },
    ]} />
    <div class="columns">
      <${Chart} title="Jobs per minute" points=${points} summary=${total} summaryLabel="Mean" series=${throughput} minTop=${0.1} />
      <${Chart} title="Failures per minute" points=${points} summary=${total} summaryLabel="Mean" series=${failures} minTop=${0.1} />
      <${Chart} title="Wait time" points=${points} summary=${total} summaryLabel="Whole period" series=${percentiles("wait")} isDuration minTop=${0.01} />
      <${Chart} title="Run time" points=${points} summary=${total} summaryLabel="Whole period" series=${percentiles("run")} isDuration minTop=${0.01} />
    </div>
    ${!query.type && html`<${Chart} title="Peak backlog" points=${points} summary=${points.findLast((p) => p.ready != null)} summaryLabel="Latest" series=${backlog} />`}
    <${Card} title="By process">${table(processes, (p) => p.process, [
      { name: "Process", kind: "title", cell: ({ process }) => html`<a href=${link("history", { ...query, process })}>${process}</a>` },
      ...figureColumns,
    ])}<//>
    ${types.length > 0 && html`<${Card} title="By job type">${table(types, (t) => `${t.process} ${t.type}`, [
      { name: "Job type", kind: "title", cell: ({ process, type }) => html`
        ${type === otherType ? "Other types" : html`<a href=${link("history", { ...query, process, type })}>${type}</a>`}<small>${process}</small>` },
      ...figureColumns,
    ])}<//>`}`;
}

/** @param {Pick<PageProps, "info" | "query">} props */
function History({ info, query }) {
  const { range = "1h", process, type } = query;
  /** @type {Resource<Timeline>} */
  const timeline = useResource(withQuery("history", { range, process, type, by_type: "true" }), { everyMs: reloadMs });
  return html`
    <${ScopeNote} info=${info} subject="The history ends with a restart and covers" />
    <${Tabs} name="range" current=${range} tabs=${ranges} />
    <${Filters}>
      <${Choice} name="process" label="Process" options=${useProcesses()?.map((p) => p.process)} />
      <${Choice} name="type" label="Type" options=${timeline.data?.types?.map((t) => t.type).sort()} />
    <//>
    ${loaded(timeline, (data) => html`<${Report} timeline=${data} query=${query} />`)}`;
}

/** @param {PageProps} props */
export function HistoryPage({ info, query }) {
  return html`
    <${PageHeader} title="History" subtitle="Throughput, failures, timings and backlog over time." />
    ${info.fleet === "off" ? html`
      <section class="card"><${Empty} icon="history" title="There is no history">${capitalize(info.fleet_reason ?? "")}<//></section>
    ` : html`<${History} info=${info} query=${query} />`}`;
}
