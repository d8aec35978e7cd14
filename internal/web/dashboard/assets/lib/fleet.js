// Combines the brokers' statistics with the hosts' heartbeats.

/** @import { Resource } from "./resource.js" */
/** @import { Fleet, HostProcess, ProcessStats } from "./types.js" */

/**
 * Returns the fleet if it is current and covers all hosts.
 * @param {Resource<Fleet>} fleet
 */
export const allHosts = ({ data, error }) => (!error && data?.scope === "all_hosts" ? data : undefined);

/**
 * Returns a process as each live host reports it.
 * @type {(fleet: Fleet | undefined, name: string) => HostProcess[]}
 */
export const onLiveHosts = (fleet, name) =>
  fleet?.hosts.flatMap((h) => (h.health === "lost" ? [] : h.processes.filter((p) => p.process === name))) ?? [];

/**
 * Counts a process's jobs by the states of the Jobs page. To a broker, a prefetched job is in flight
 * and a retry is delayed.
 * @param {ProcessStats} p
 */
export function jobCounts(p) {
  const busy = p.running;
  const least = p.lag == null ? p.ready : 0; // a lag includes the jobs that other hosts run
  return {
    ready: p.ready == null || busy == null ? p.ready : Math.max(p.ready + (p.in_flight ?? 0) - busy, least ?? 0),
    running: busy,
    delayed: p.delayed == null ? null : p.delayed - (p.retrying ?? 0),
    retrying: p.retrying,
    dead: p.dead,
  };
}
