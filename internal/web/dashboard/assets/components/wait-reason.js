// Explains why a job has not started.
import { allHosts, onLiveHosts } from "../lib/fleet.js";
import { capitalize, number, plural } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { link, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";
import { Note, Time } from "./display.js";
import { describeLimit } from "./limits.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Fleet, Job, Limit, Page, ProcessStats } from "../lib/types.js" */

/** @param {{job: Job}} props */
function LimitUsage({ job }) {
  /** @type {Resource<Page<Limit>>} */
  const { data } = useResource(withQuery("limits", { process: job.process }));
  const limit = data?.items.find(({ kind }) => job.reason?.includes(`${kind} limit`));
  if (!limit) return null;
  const value = job.meta?.members()[limit.by?.replace(/^meta\./, "") ?? ""];
  const key = limit.by === "type" ? job.type : (value?.string() ?? value?.text ?? "");
  const usage = limit.keys.find((k) => k.key === key);
  const running = usage?.running === undefined ? "" : `${number(usage.running)} running and `;
  return html`
    ${usage?.own ? ` Its key has its own limit of ${describeLimit(usage)}. ` : ` The ${limit.own_keys ? "default " : ""}limit is ${describeLimit(limit)}${limit.by ? ` per ${limit.by}` : ""}. `}
    ${usage && `${key ? `Key ${key}` : "It"} has ${running}${number(usage.waiting + usage.postponed)} waiting. `}
    <a href=${link("processes")}>See the busiest keys</a>`;
}

/**
 * Returns what keeps a process from starting a job, if that is known.
 * @param {ProcessStats | undefined} process
 * @param {Fleet | undefined} fleet of all hosts
 */
function obstacle(process, fleet) {
  if (!process) return;
  const hosts = onLiveHosts(fleet, process.process);
  const running = hosts.filter((h) => h.state === "running");
  if (process.paused || (hosts.length && hosts.every((h) => h.state === "paused"))) return `Process ${process.process} is paused.`;
  if (!fleet) return process.state === "paused" ? `Process ${process.process} is paused on this host.` : undefined;
  if (!running.length) return `No live host runs process ${process.process}.`;
  if (running.every((h) => h.busy >= h.slots)) return `All slots of ${plural(running.length, "host")} are busy.`;
}

/** @param {{job: Job, fleet: Resource<Fleet>}} props */
export function WaitReason({ job, fleet }) {
  const blocked = obstacle(useProcesses()?.find((p) => p.process === job.process), allHosts(fleet));
  const { reason } = job;
  const due = html`<${Time} at=${job.run_at} />`;
  const tense = Date.parse(job.run_at ?? "") < Date.now() ? "was" : "is";
  return html`<${Note} title="Why it waits:">
    ${reason && `${capitalize(reason)}. `}
    ${job.state === "failed" && job.run_at && html`Attempt ${job.attempt} failed. The next one ${tense} due ${due}.`}
    ${job.state === "delayed" && html`It ${tense} due ${due}.`}
    ${job.state === "inactive" && !reason && (blocked ?? "No worker has started it yet.")}
    ${/(concurrency|rate) limit/.test(reason ?? "") && html`<${LimitUsage} job=${job} />`}
    ${reason === "circuit breaker" && html`<a href=${link("processes")}>See why it is open</a>`}
  <//>`;
}
