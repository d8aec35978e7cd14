// Keeps pages up to date: the statistics stream, and resources that reload with it.
import { request, stream } from "./api.js";
import { Store } from "./store.js";
import { useEffect, useLayoutEffect, useRef, useState } from "./view.js";

/** @import { ApiError } from "./api.js" */
/** @import { Stats, Timeline } from "./types.js" */

const historyMs = 5 * 60_000;
const maxGapMs = 15_000;
const pollMs = 1000;
const maxSilenceMs = 3000;

/** Recent statistics, oldest first. */
const samples = new Store(/** @type {Stats[]} */ ([]));
export const connection = new Store(/** @type {"Connecting" | "Live" | "Offline"} */ ("Connecting"));

const changes = new Store(0);
const visible = new Store(!document.hidden);
document.addEventListener("visibilitychange", () => visible.set(!document.hidden));

/** Reloads every resource on the page. */
export const refresh = () => changes.set(changes.value + 1);

/** Returns the latest statistics of each process, or undefined before the first sample. */
export const useProcesses = () => samples.use().at(-1)?.processes;

/**
 * Reads an event stream while the tab is visible. Browsers allow only six
 * connections per host, so hidden tabs must not keep theirs.
 * @param {string} url
 * @param {(data: string) => void} onData
 * @param {() => void} [onDisconnect]
 */
export function useStream(url, onData, onDisconnect) {
  const shown = visible.use();
  // A plain effect would be too late for a page that the browser freezes for its back button.
  useLayoutEffect(() => {
    const abort = new AbortController();
    if (shown) stream(url, abort.signal, onData, onDisconnect);
    return () => abort.abort();
  }, [url, shown]);
}

/** @param {Stats} sample */
function addSample(sample) {
  const now = Date.parse(sample.at);
  const recent = samples.value.filter((s) => Date.parse(s.at) < now && Date.parse(s.at) > now - historyMs);
  // An empty sample keeps charts from drawing a line across the time that the tab was hidden or offline.
  if (now - Date.parse(recent.at(-1)?.at ?? sample.at) > maxGapMs) recent.push({ at: new Date(now - 1).toISOString(), processes: [] });
  samples.set([...recent, sample]);
  connection.set("Live");
}

/** Fills `samples` and `connection`. It polls while the stream is refused, or is held in a buffer on the way. */
export function useStatsStream() {
  const [source] = useState({ streamedAt: Date.now(), polledAt: 0, polling: false });
  async function poll() {
    if (source.polling || !visible.value || Date.now() - source.streamedAt < maxSilenceMs) return;
    source.polling = true;
    try {
      /** @type {Stats} */
      const sample = await request("GET", "stats");
      source.polledAt = Date.parse(sample.at);
      addSample(sample);
    } catch {
      connection.set("Offline");
    }
    source.polling = false;
  }
  /** @param {string} data */
  function receive(data) {
    /** @type {Stats} */
    const sample = JSON.parse(data);
    if (Date.parse(sample.at) < source.polledAt) return; // a buffer has released old events
    source.streamedAt = Date.now();
    addSample(sample);
  }
  useStream("stats/stream", receive, () => {
    source.streamedAt = 0;
    poll();
  });
  useEffect(() => {
    const timer = setInterval(poll, pollMs);
    return () => clearInterval(timer);
  }, []);
}

/**
 * Both fields are undefined while loading. After a failed reload, data is the last good response.
 * @template T
 * @typedef {{data?: T, error?: ApiError}} Resource
 */

/**
 * Loads a URL, and reloads it on refresh(). At most one request runs at a time.
 * @template T
 * @param {string} url "" loads nothing
 * @param {(ageMs: number, tookMs: number) => boolean} [live] whether to reload with a statistics sample too, given the last request's age and duration
 * @returns {Resource<T>}
 */
export function useResource(url, live = () => true) {
  const [state, setState] = useState(/** @type {Resource<T> & {url?: string}} */ ({}));
  const due = useRef(live);
  due.current = live;
  useEffect(() => {
    if (!url) return;
    const abort = new AbortController();
    let startedAt = 0;
    let tookMs = 0;
    let loading = false;
    let outdated = false;
    async function load() {
      outdated = loading;
      if (loading) return;
      loading = true;
      startedAt = Date.now();
      const result = await request("GET", url, undefined, abort.signal).then(
        (data) => ({ data, error: undefined }),
        (/** @type {ApiError} */ error) => ({ error }),
      );
      if (abort.signal.aborted) return;
      tookMs = Date.now() - startedAt;
      setState((old) => ({ ...(old.url === url && old), ...result, url }));
      loading = false;
      if (outdated) load();
    }
    load();
    const stops = [changes.subscribe(load), samples.subscribe(() => !loading && due.current(Date.now() - startedAt, tookMs) && load()), () => abort.abort()];
    return () => stops.forEach((stop) => stop());
  }, [url]);
  return state.url === url ? state : {};
}

/**
 * Makes useResource reload at about this interval.
 * @type {(ms: number) => (ageMs: number) => boolean}
 */
export const every = (ms) => (ageMs) => ageMs > ms - pollMs / 2;

/**
 * Returns five minutes of samples. Those from before the page was opened come from the history.
 * @param {boolean} hasHistory
 * @returns {Stats[]}
 */
export function useRecentSamples(hasHistory) {
  const live = samples.use();
  /** @type {Resource<Timeline>} */
  const { data } = useResource(hasHistory ? "history?range=5m&process_points=true" : "", () => false);
  const [first, last] = [live.at(0), live.at(-1)];
  if (!data || !first || !last) return live;
  const shown = data.processes.filter((p) => last.processes.some(({ process }) => process === p.process));
  const earlier = data.points
    .map(({ at }, i) => /** @type {Stats} */ ({ at, processes: shown.map(({ process, points }) => ({ process, ...points?.[i] })) }))
    .filter(({ at }) => Date.parse(at) < Date.parse(first.at) && Date.parse(at) > Date.parse(last.at) - historyMs);
  const start = earlier.findIndex((s) => s.processes.some((p) => p.rate || p.ready != null)); // no host ran before it
  return start < 0 ? live : [...earlier.slice(start), ...live];
}
