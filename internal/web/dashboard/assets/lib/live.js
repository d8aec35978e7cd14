// The statistics, and the state of the connection.
import { session } from "./api.js";
import { offline, useResource, visible } from "./resource.js";
import { Store } from "./store.js";
import { useLayoutEffect, useMemo, useRef } from "./view.js";

/** @import { Resource } from "./resource.js" */
/** @import { Info, Stats, Timeline } from "./types.js" */

const historyMs = 5 * 60_000;
const maxGapMs = 15_000;
// The server makes a sample each second. Asking at that pace would miss every other one.
const sampleReloadMs = 500;
const maxSampleAgeMs = 8000;

/** Recent statistics, oldest first. */
const samples = new Store(/** @type {Stats[]} */ ([]));
session.subscribe(() => samples.set([]));

/** Returns the latest statistics of each process, or undefined before the first sample. */
export const useProcesses = () => samples.use().at(-1)?.processes;

/** @param {Stats} sample */
function addSample(sample) {
  const now = Date.parse(sample.at);
  const recent = samples.value.filter((s) => Date.parse(s.at) < now && Date.parse(s.at) > now - historyMs);
  // An empty sample keeps charts from drawing a line across the time that the tab was hidden or offline.
  if (now - Date.parse(recent.at(-1)?.at ?? sample.at) > maxGapMs) recent.push({ at: new Date(now - 1).toISOString(), processes: [] });
  samples.set([...recent, sample]);
}

/**
 * Fills `samples`, and returns whether the latest is recent. It does not read the server's stream, because all tabs
 * of a browser share six connections to a host.
 * @returns {boolean | undefined} undefined before the first sample
 */
function useStats() {
  const receivedAt = useRef(0);
  /** @type {Resource<Stats>} */
  const { data } = useResource("stats", { everyMs: sampleReloadMs, goesFirst: true });
  useLayoutEffect(() => {
    if (!data) return;
    receivedAt.current = Date.now();
    addSample(data);
  }, [data?.at]);
  const resumedAt = useMemo(Date.now, [visible.value, offline.use()]); // no sample is due while the tab is hidden or offline
  return samples.use().length ? Date.now() - Math.max(receivedAt.current, resumedAt) < maxSampleAgeMs : undefined;
}

/**
 * Keeps in touch with the server. Its info needs no store, so only the server itself can fail to answer.
 * @returns {{info: Resource<Info>, status: "Connecting" | "Live" | "Slow" | "Offline"}}
 */
export function useServer() {
  /** @type {Resource<Info>} */
  const info = useResource("info", { isProbe: true });
  const isLost = info.error != null;
  useLayoutEffect(() => {
    if (offline.value !== isLost) offline.set(isLost);
  }, [isLost]);
  const isCurrent = useStats();
  if (isLost) return { info, status: "Offline" };
  if (isCurrent === undefined) return { info, status: "Connecting" };
  return { info, status: isCurrent ? "Live" : "Slow" };
}

/**
 * Returns five minutes of samples. Those from before the page was opened come from the history.
 * @param {boolean} hasHistory
 * @returns {Stats[]}
 */
export function useRecentSamples(hasHistory) {
  const live = samples.use();
  /** @type {Resource<Timeline>} */
  const { data } = useResource(hasHistory ? "history?range=5m&process_points=true" : "", { everyMs: Infinity });
  const [first, last] = [live.at(0), live.at(-1)];
  if (!data || !first || !last) return live;
  const shown = data.processes.filter((p) => last.processes.some(({ process }) => process === p.process));
  const earlier = data.points
    .map(({ at }, i) => /** @type {Stats} */ ({ at, processes: shown.map(({ process, points }) => ({ process, ...points?.[i] })) }))
    .filter(({ at }) => Date.parse(at) < Date.parse(first.at) && Date.parse(at) > Date.parse(last.at) - historyMs);
  const start = earlier.findIndex((s) => s.processes.some((p) => p.rate || p.ready != null)); // no host ran before it
  return start < 0 ? live : [...earlier.slice(start), ...live];
}
