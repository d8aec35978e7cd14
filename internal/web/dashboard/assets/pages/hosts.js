import { Badge, Card, Empty, Loading, Meter, PageHeader, Tiles } from "../components/display.js";
import { Filters, Search } from "../components/filters.js";
import { Problems } from "../components/problems.js";
import { ScopeNote } from "../components/process.js";
import { table } from "../components/table.js";
import { bytes, capitalize, duration, number, sum, unknown } from "../lib/format.js";
import { link } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Fleet, Host, HostProcess, PageProps } from "../lib/types.js" */

const maxJobs = 50;
const healthOrder = ["lost", "degraded", "stopping", "ok"];

/** @param {Host} host */
const isLive = (host) => host.health !== "lost";

/** @param {{fleet: Fleet}} props */
function Totals({ fleet: { hosts } }) {
  const live = hosts.filter(isLive);
  const total = (/** @type {"busy" | "slots"} */ field) => number(sum(live.map((h) => h[field])) ?? 0);
  return html`<${Tiles} tiles=${[
    { label: "Live", tone: "green", value: number(live.length), hint: "sending heartbeats" },
    { label: "Degraded", tone: "amber", value: number(live.filter((h) => h.health === "degraded").length), hint: "with a failing or stuck process" },
    { label: "Lost", tone: "red", value: number(hosts.length - live.length), hint: "silent for 10 s or more" },
    { label: "Busy slots", tone: "blue", value: total("busy"), hint: `of ${total("slots")}` },
  ]} />`;
}

/** @type {(host: Host, p: HostProcess) => unknown} */
const processChip = (host, p) => {
  if (!isLive(host)) return html`<span class="badge">${p.process}</span>`;
  const load = p.state === "running" ? `${p.busy}/${p.slots}` : p.state;
  return html`<span class="badge" data-tone=${p.stuck ? "amber" : p.state}>${p.process} ${load}${p.stuck > 0 && `, ${p.stuck} stuck`}</span>`;
};

/** @param {{fleet: Fleet, hosts: Host[]}} props */
function HostTable({ fleet, hosts }) {
  const differing = new Set(fleet.warnings.flatMap((w) => w.host_ids ?? []));
  return table(hosts, (h) => h.id, [
    { name: "Host", kind: "title", cell: (h) => html`${h.name}<small>pid ${h.pid} · ${h.id}</small>` },
    { name: "Health", cell: (h) => html`<${Badge} state=${h.health} />
      ${!isLive(h) && html`<small>seen ${duration(Math.round((Date.parse(fleet.at) - Date.parse(h.seen_at)) / 1000))} ago</small>`}` },
    { name: "Version", kind: "wrap", cell: (h) => html`${h.version || unknown}
      <small class=${differing.has(h.id) ? "error" : ""}>config ${h.config}${differing.has(h.id) && " differs"}</small>` },
    { name: "Processes", kind: "text", cell: (h) => html`
      <div class="row chips">${h.processes.map((p) => processChip(h, p))}</div>
      ${isLive(h) && h.processes.map((p) => p.reason && p.state !== "paused" && html`<small class="clamp">${p.process}: ${p.reason}</small>`)}` },
    { name: "Busy slots", cell: (h) => (isLive(h) ? html`<${Meter} value=${h.busy} max=${h.slots} label="Busy slots" />` : unknown) },
    { name: "Uptime", kind: "number", cell: (h) => duration(Math.round(h.uptime_seconds)) },
    { name: "Memory", kind: "number", cell: (h) => bytes(h.memory_bytes) },
  ]);
}

/** @param {{hosts: Host[], tracking: boolean}} props */
function LongestRunning({ hosts, tracking }) {
  const jobs = hosts.filter(isLive).flatMap((host) => host.longest_running.map((job) => ({ ...job, host })))
    .filter((job) => job.running_seconds >= 1).sort((a, b) => b.running_seconds - a.running_seconds).slice(0, maxJobs);
  return html`<${Card} title="Longest-running jobs" aside=${html`<span class="muted">Up to five per host</span>`}>
    ${jobs.length ? table(jobs, (job, i) => `${i}:${job.id}`, [
      { name: "Job", kind: "title", cell: ({ id, process, type }) => html`
        ${tracking ? html`<a href=${link("job", { id, process })}>${type}</a>` : type}<small><code>${id}</code></small>` },
      { name: "Process", cell: (job) => job.process },
      { name: "Host", kind: "text", cell: ({ host }) => html`${host.name}<small>pid ${host.pid} · ${host.id}</small>` },
      { name: "Running for", kind: "number", cell: (job) => duration(Math.round(job.running_seconds)) },
    ]) : html`<p class="muted">No job has been running for a second or more.</p>`}
  <//>`;
}

/** @param {Pick<PageProps, "info" | "query"> & {fleet: Fleet}} props */
function Hosts({ info, query, fleet }) {
  if (!fleet.hosts.length) {
    return html`<section class="card"><${Empty} icon="hosts" title="No hosts">Hosts appear here when they start with this state store.<//></section>`;
  }
  const text = query.q?.toLowerCase() ?? "";
  const hosts = fleet.hosts
    .filter((h) => [h.name, h.id, h.pid, h.version, h.health, ...h.processes.map((p) => p.process)].join("\n").toLowerCase().includes(text))
    .sort((a, b) => healthOrder.indexOf(a.health) - healthOrder.indexOf(b.health));
  return html`
    <${Totals} fleet=${fleet} />
    <${Filters}><${Search} name="q" label="Search name, version, health or process" /><//>
    <section class="card hosts">
      ${hosts.length ? html`<${HostTable} fleet=${fleet} hosts=${hosts} />` : html`<${Empty} icon="hosts" title="No matching hosts">Try a wider filter.<//>`}
    </section>
    <${LongestRunning} hosts=${hosts} tracking=${info.tracking} />`;
}

/** @param {PageProps} props */
export function HostsPage({ info, query, fleet }) {
  const stale = fleet.error && fleet.data;
  const unavailable = info.fleet_reason ?? fleet.error?.message;
  const placeholder = !unavailable ? html`<${Loading} />` : html`
    <section class="card"><${Empty} icon="hosts" title="The hosts are unknown">${capitalize(unavailable)}<//></section>`;
  return html`
    <${PageHeader} title="Hosts" subtitle=${stale ? "The last known heartbeats. They may be out of date." : "Programs that run jobs, as of their latest heartbeat."} />
    ${info.fleet === "host" && html`<${ScopeNote} info=${info} subject="This page covers" />`}
    <${Problems} kinds=${["no_worker", "process_failing", "jobs_failing", "slots_busy", "workflows_stalled", "config_differs"]} />
    ${fleet.data ? html`<${Hosts} info=${info} query=${query} fleet=${fleet.data} />` : placeholder}`;
}
