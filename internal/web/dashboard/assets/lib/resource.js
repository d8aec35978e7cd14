// The one way in which pages load data, with its timeout, its refresh and its recovery.
import { request } from "./api.js";
import { Store } from "./store.js";
import { useEffect, useRef, useState } from "./view.js";

/** @import { ApiError } from "./api.js" */

/**
 * @template T
 * @typedef {object} Resource Data and error are both undefined while loading.
 * @property {T} [data] after a failed reload, the last good reply
 * @property {ApiError} [error]
 * @property {number} [loadedAt] the time of data
 * @property {"late" | "held"} [stale] why data may be out of date: the server is slow, or newer rows wait until the user leaves the table
 */

/**
 * @template T
 * @typedef {object} Options
 * @property {number} [everyMs] the time between two reloads; 1 s by default
 * @property {unknown} [version] reloads when this changes
 * @property {boolean} [isCostly] reloads less often the longer a request takes
 * @property {(data: T) => string[]} [rows] the keys of a table's rows, which do not move while the user is at them
 * @property {boolean} [goesFirst] the request does not wait for those of other resources
 * @property {boolean} [isProbe] the request tells whether the server answers, so it is never held back and gives up early
 */

const tickMs = 250;
const retryMs = 2000;
const lateMs = 5000;
const probeTimeoutMs = 4000;
const timeoutMs = 30_000; // the server gives up on a store before that
// The time between two costly requests, as a multiple of the response time, and its limit after an error.
const costFactor = 10;
const maxRetryMs = 10_000;
// Browsers open six connections to a host. A silent store must leave some for the statistics, the probe and actions.
const maxRequests = 3;

export const visible = new Store(!document.hidden);
document.addEventListener("visibilitychange", () => visible.set(!document.hidden));

/** Whether the probe has failed. Other resources rest until it succeeds. */
export const offline = new Store(false);

const changes = new Store(0);
const ticks = new Store(0);
setInterval(() => visible.value && ticks.set(ticks.value + 1), tickMs);

/** Reloads every resource on the page. */
export const refresh = () => changes.set(changes.value + 1);

let freeConnections = maxRequests;
/** @type {(() => void)[]} */
const waiting = [];

/** @returns {Promise<() => void>} gives the connection back */
async function takeConnection() {
  if (freeConnections > 0) freeConnections--;
  else await new Promise((resolve) => waiting.push(() => resolve(undefined)));
  return () => void (waiting.length ? waiting.shift()?.() : freeConnections++);
}

const rowsInUse = () => document.querySelector(`tbody :focus-visible, tbody :checked${matchMedia("(hover)").matches ? ", tbody:hover" : ""}`) != null;

/**
 * Keeps one URL loaded. At most one request runs at a time.
 * @template T
 */
class Loader {
  /** @type {Resource<T>} */
  #shown = {};
  /** @type {Resource<T> | undefined} a reply that waits for the user to leave the table */
  #held;
  /** @type {AbortController | undefined} of the running request */
  #request;
  /** @type {unknown} */
  #version;
  #startedAt = 0;
  /** How long the running request has taken. It counts ticks, because a busy or sleeping browser says nothing about the server. */
  #waitedMs = 0;
  #tookMs = 0;
  #isOutdated = false;
  #isStopped = false;

  /**
   * @param {string} url
   * @param {() => Options<T>} options
   * @param {(resource: Resource<T>) => void} onChange
   */
  constructor(url, options, onChange) {
    this.url = url;
    this.options = options;
    this.onChange = onChange;
  }

  /** Returns the function that stops it. */
  start() {
    const stops = [ticks.subscribe(() => this.#tick()), changes.subscribe(() => this.#load({ mayHold: false }))];
    // A request from before an outage may never end.
    if (!this.options().isProbe) stops.push(offline.subscribe(() => (offline.value ? this.#request?.abort() : this.#load({ mayHold: true }))));
    this.#load({ mayHold: false });
    return () => {
      this.#isStopped = true;
      this.#request?.abort();
      stops.forEach((stop) => stop());
    };
  }

  #tick() {
    if (this.#held && !rowsInUse()) this.#show(this.#held);
    if (!this.#request) {
      if (Date.now() - this.#startedAt >= this.#pause()) this.#load({ mayHold: true });
      return;
    }
    this.#waitedMs += tickMs;
    if (this.#waitedMs > (this.options().isProbe ? probeTimeoutMs : timeoutMs)) this.#request.abort();
    else if (this.#waitedMs > lateMs && this.#shown.data && !this.#shown.stale) this.#show({ ...this.#shown, stale: "late" });
  }

  /** Returns the time from the start of the last request to that of the next. */
  #pause() {
    const { everyMs = 1000, version, isCostly, isProbe } = this.options();
    if (offline.value && !isProbe) return Infinity;
    const least = isCostly ? costFactor * this.#tookMs : 0;
    if (this.#shown.error) return Math.max(Math.min(everyMs, retryMs), Math.min(least, maxRetryMs));
    return Math.max(version === this.#version ? everyMs : 0, least);
  }

  /** @param {{mayHold: boolean}} how */
  async #load({ mayHold }) {
    this.#isOutdated = this.#request != null;
    if (this.#request) return;
    this.#request = new AbortController();
    this.#version = this.options().version;
    this.#startedAt = Date.now();
    this.#waitedMs = 0;
    const reply = await this.#fetch(this.#request.signal);
    this.#request = undefined;
    if (this.#isStopped) return;
    if (mayHold && this.#movesRows(reply) && rowsInUse()) {
      this.#show({ ...this.#shown, error: undefined, stale: "held" });
      this.#held = reply;
    } else {
      this.#show(reply);
    }
    if (this.#isOutdated) this.#load({ mayHold: false });
  }

  /**
   * @param {AbortSignal} signal
   * @returns {Promise<Resource<T>>}
   */
  async #fetch(signal) {
    const { isProbe, goesFirst } = this.options();
    const giveBack = isProbe || goesFirst ? undefined : await takeConnection();
    const sentAt = Date.now();
    try {
      const data = await request("GET", this.url, undefined, signal);
      return { data, loadedAt: sentAt };
    } catch (error) {
      return { data: this.#shown.data, loadedAt: this.#shown.loadedAt, error: /** @type {ApiError} */ (error) };
    } finally {
      this.#tookMs = Date.now() - sentAt;
      giveBack?.();
    }
  }

  /** @param {Resource<T>} reply */
  #movesRows({ data }) {
    const { rows } = this.options();
    if (!rows || !data || !this.#shown.data) return false;
    const keys = rows(data);
    return rows(this.#shown.data).some((key, i) => key !== keys[i]);
  }

  /** @param {Resource<T>} resource */
  #show(resource) {
    this.#shown = resource;
    this.#held = undefined;
    this.onChange(resource);
  }
}

/**
 * Loads a URL and keeps it current: it reloads at intervals, on refresh(), and after an error until it succeeds.
 * @template T
 * @param {string} url "" loads nothing
 * @param {Options<T>} [options]
 * @returns {Resource<T>}
 */
export function useResource(url, options = {}) {
  const [state, setState] = useState({ url: "", resource: /** @type {Resource<T>} */ ({}) });
  const latest = useRef(options);
  latest.current = options;
  useEffect(() => {
    if (url) return new Loader(url, () => latest.current, (resource) => setState({ url, resource })).start();
  }, [url]);
  return state.url === url ? state.resource : {};
}
