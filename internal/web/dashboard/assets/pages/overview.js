import { Chart, Sparkline } from "../components/chart.js";
import { Card, Loading, PageHeader, Tiles } from "../components/display.js";
import { Problems } from "../components/problems.js";
import { ProcessState, ScopeNote } from "../components/process.js";
import { table } from "../components/table.js";
import { WaitingCard } from "../components/waiting.js";
import { KeysCard } from "../components/keys.js";
import { jobCounts } from "../lib/fleet.js";
import { age, duration, number, sum } from "../lib/format.js";
import { useRecentSamples } from "../lib/live.js";
import { offline } from "../lib/resource.js";
import { link } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { PageProps, ProcessStats, Stats } from "../lib/types.js" */

const sparklinePoints = 60;

/** @type {(p: ProcessStats | undefined) => number | null} Dead jobs are no throughput. */
const finished = (p) => (p?.rate == null ? null : Math.max(p.rate - (p.dead_rate ?? 0), 0));

/** @type {(figure: (p: ProcessStats) => number | null) => (sample: Stats) => number | null} */
const total = (figure) => (sample) => sum(sample.processes.map(figure));

// Brokers do not tell the states within one of these series apart.
const backlog = [
  { label: "Ready or running", color: "accent", value: total((p) => sum([p.ready, p.in_flight])) },
  { label: "Delayed or retrying", color: "amber", value: total((p) => p.delayed ?? null) },
];
const throughput = [
  { label: "Finished", color: "green", value: total(finished) },
  { label: "Failed attempts", color: "red", value: total((p) => p.failure_rate ?? null) },
];

/** @typedef {{field: keyof ReturnType<typeof jobCounts>, state: string, label: string, hint: string}} Count */

/** @type {Count[]} */
const trackedCounts = [
  { field: "ready", state: "inactive", label: "Ready", hint: "due and not started" },
  { field: "running", state: "active", label: "Running", hint: "in a handler now" },
  { field: "delayed", state: "delayed", label: "Delayed", hint: "not due yet" },
  { field: "retrying", state: "failed", label: "Retrying", hint: "after a failed attempt" },
  { field: "dead", state: "dead", label: "Dead", hint: "kept for replay" },
];

/** Only tracking tells a retry from another delayed job. */
const brokerCounts = trackedCounts.filter((c) => c.field !== "retrying").map((c) => (c.field === "delayed" ? { ...c, hint: "includes retrying" } : c));

/** @param {Pick<PageProps, "info" | "fleet"> & {samples: Stats[], counts: Count[]}} props */
function ProcessTable({ info, fleet, samples, counts }) {
  /** @type {(sample: Stats, p: ProcessStats) => ProcessStats | undefined} */
  const own = (sample, p) => sample.processes.find((other) => other.process === p.process);
  /** @type {(p: ProcessStats, field: "wait_seconds" | "run_seconds") => number | null | undefined} */
  const latest = (p, field) => samples.map((s) => own(s, p)?.[field]).findLast((value) => value != null);
  /** @type {(count: Count) => Column<ProcessStats>} */
  const countColumn = ({ field, label }) => ({ name: label, kind: "number", cell(p) {
    const n = jobCounts(p)[field];
    return n && field === "dead" ? html`<a class="error" href=${link("dead-letters", { process: p.process })}>${number(n)}</a>` : number(n);
  } });
  return table(samples.at(-1)?.processes ?? [], (p) => p.process, [
    { name: "Process", kind: "title", cell: (p) => html`
      <a href=${info.tracking ? link("jobs", { process: p.process }) : link("processes")}>${p.process}</a>
      <small>${p.transport} · ${p.queue}</small>` },
    { name: "State", cell: (p) => html`<${ProcessState} process=${p} fleet=${fleet} />` },
    ...counts.map(countColumn),
    { name: "Oldest", kind: "number", cell: (p) => age(p.oldest_seconds || null) },
    { name: "Mean wait", kind: "number", cell: (p) => duration(latest(p, "wait_seconds")) },
    { name: "Mean run", kind: "number", cell: (p) => duration(latest(p, "run_seconds")) },
    { name: "Jobs/s", kind: "number", cell: (p) => html`<div class="rate">
      <${Sparkline} points=${samples.slice(-sparklinePoints)} series=${{ label: "Rate", color: "green", value: (/** @type {Stats} */ s) => finished(own(s, p)) }} />
      <span>${number(finished(p))}</span>
    </div>` },
  ]);
}

/**
 * Describes the oldest count.
 * @param {ProcessStats[]} processes
 * @returns {string}
 */
function sampleAge(processes) {
  const ages = processes.flatMap((p) => p.sample_age_seconds ?? []);
  if (ages.length === 0) return "";
  const seconds = Math.round(Math.max(...ages));
  return seconds <= 1 ? "Counted just now." : `Counted ${seconds} s ago.`;
}

/** @param {PageProps} props */
export function OverviewPage({ info, fleet }) {
  const samples = useRecentSamples(info.fleet !== "off");
  const isOffline = offline.use();
  const sample = samples.at(-1);
  const processes = sample?.processes ?? [];
  const counts = info.tracking ? trackedCounts : brokerCounts;
  const hasRates = samples.some((s) => s.processes.some((p) => p.state || p.rate != null)); // only a worker measures them
  const scope = sample?.scope === "host" ? "Jobs of all hosts. Rates and timings of one host." : "Jobs, rates and timings of all hosts.";
  const byProcess = processes.map(jobCounts);
  const tiles = counts.map(({ field, state, label, hint }) => ({
    label, hint, tone: state, value: number(sum(byProcess.map((c) => c[field]))),
    href: field === "dead" ? link("failures") : info.tracking ? link("jobs", { state }) : undefined,
  }));
  return html`
    <${PageHeader} title="Overview" subtitle=${`${scope} ${isOffline ? "" : sampleAge(processes)}`} />
    <${Problems} canSilence=${info.notifies && info.fleet !== "off" && !info.read_only && !info.access.processes && !info.access.types} />
    <${ScopeNote} info=${info} subject="Rates, timings and states cover" />
    <${Tiles} tiles=${tiles} />
    <${WaitingCard} processes=${processes} />
    <${KeysCard} processes=${processes} />
    ${sample && html`<div class=${hasRates ? "columns" : "stack"}>
      ${hasRates && html`<${Chart} key="rates" title="Jobs per second" points=${samples} series=${throughput} />`}
      <${Chart} key="backlog" title="Backlog" points=${samples} series=${backlog} />
    </div>`}
    <${Card} title="Processes">
      ${sample ? html`<${ProcessTable} ...${{ info, fleet, samples, counts }} />` : html`<${Loading} />`}
    <//>`;
}
