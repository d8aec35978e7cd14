import { BreakerCards } from "../components/breakers.js";
import { Alert, Card, Facts, loaded, Loading, PageHeader } from "../components/display.js";
import { LimitCards } from "../components/limits.js";
import { OverrideNote, ProcessControls } from "../components/process-controls.js";
import { Problems } from "../components/problems.js";
import { ProcessState, ScopeNote } from "../components/process.js";
import { table } from "../components/table.js";
import { WaitingCard } from "../components/waiting.js";
import { KeysCard } from "../components/keys.js";
import { allHosts, jobCounts, onLiveHosts } from "../lib/fleet.js";
import { number, sum } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { html } from "../lib/view.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Handler, Health, PageProps, ProcessStats, Transport } from "../lib/types.js" */

const configReloadMs = 10_000;

/** @param {Pick<PageProps, "info" | "fleet"> & {process: ProcessStats, health?: Health}} props */
function ProcessCard({ info, fleet, process, health }) {
  const hosts = onLiveHosts(fleet.error ? undefined : fleet.data, process.process);
  const override = fleet.data?.overrides.find((o) => o.process === process.process);
  const total = (/** @type {"busy" | "slots" | "stuck" | "restarts"} */ field) => sum(hosts.map((h) => h[field]));
  const configured = [...new Set(hosts.map((h) => h.concurrency))].sort((a, b) => a - b);
  const { ready, delayed, retrying } = jobCounts(process);
  const here = allHosts(fleet) ? " here" : "";
  return html`<${Card} title=${process.process} aside=${html`<${ProcessState} process=${process} fleet=${fleet} />`}>
    ${health?.reason && !health.ready && process.state !== "paused" && html`<${Alert} title="Not ready on this host.">${health.reason}<//>`}
    <${OverrideNote} override=${override} readOnly=${info.read_only} />
    <${Facts} facts=${{
      Transport: process.transport, Queue: process.queue,
      "Ready jobs": number(ready), "Delayed or retrying": number(sum([delayed, retrying])),
      "Busy slots": hosts.length ? `${number(total("busy"))} of ${number(total("slots"))}` : health?.in_flight,
      Concurrency: !hosts.length ? undefined : override?.concurrency ? html`${override.concurrency} <span class="muted">(config: ${configured.join(", ")})</span>` : configured.join(", "),
      "Stuck jobs": total("stuck") ?? health?.stuck, Restarts: total("restarts") ?? health?.restarts,
      [`Replicas${here}`]: health?.replicas, [`Isolation${here}`]: health?.isolation, [`PIDs${here}`]: health?.pids?.join(", "),
    }} />
    ${!info.read_only && (info.fleet === "off" || fleet.data || fleet.error) && html`
      <${ProcessControls} process=${process} scope=${fleet.error ? "off" : info.fleet} override=${override} concurrency=${configured[0]} />`}
  <//>`;
}

/** @param {PageProps} props */
export function ProcessesPage({ info, fleet }) {
  const processes = useProcesses();
  /** @type {Resource<Health[]>} */
  const hosted = useResource("processes");
  /** @type {Resource<Transport[]>} */
  const transports = useResource("transports", { everyMs: configReloadMs });
  /** @type {Resource<Handler[]>} */
  const handlers = useResource("handlers", { everyMs: configReloadMs });
  const foreign = fleet.data?.overrides.filter((o) => processes?.every((p) => p.process !== o.process));
  return html`
    <${PageHeader} title="Processes" subtitle="Health and controls. A paused process finishes its running jobs and fetches no more." />
    <${ScopeNote} info=${info} subject="States and health cover" />
    <${Problems} kinds=${["broker_down", "broker_full"]} />
    <${BreakerCards} readOnly=${info.read_only} />
    <${WaitingCard} processes=${processes ?? []} />
    <${KeysCard} processes=${processes ?? []} />
    <div class="columns">
      ${processes?.map((p) => html`
        <${ProcessCard} key=${p.process} process=${p} health=${hosted.error ? undefined : hosted.data?.find((h) => h.process === p.process)} ...${{ info, fleet }} />
      `) ?? html`<${Loading} />`}
      ${foreign?.map((o) => html`<${Card} key=${o.process} title=${o.process} aside=${html`<span class="muted">Not enabled in this configuration</span>`}>
        <${OverrideNote} override=${o} readOnly=${info.read_only} />
      <//>`)}
    </div>
    <${LimitCards} />
    <${BreakerCards} readOnly=${info.read_only} closed />
    <div class="columns">
      <${Card} title="Handlers">${loaded(handlers, (rows) => table(rows, (h) => h.type, [
        { name: "Job type", kind: "title", cell: (h) => h.type },
        { name: "Kind", cell: (h) => h.kind },
        { name: "Processes", kind: "text", cell: (h) => h.processes.join(", ") },
      ]))}<//>
      <${Card} title="Transports">${loaded(transports, (rows) => table(rows, (t) => t.name, [
        { name: "Name", kind: "title", cell: (t) => t.name },
        { name: "URL", kind: "text", cell: (t) => html`<code>${t.url}</code>` },
      ]))}<//>
    </div>`;
}
