// The host's config, derived from the application's queues and processors.
"use strict";
const { readFileSync } = require("node:fs");
const { transportOf } = require("./connection.cjs");
const { retentionOf } = require("./options.cjs");
const { Store } = require("./store.cjs");

/** @import { QueueOptions } from "./options.cjs" */
/** @import { QueueWorker } from "./queue-worker.cjs" */

// The module ends a job's attempts itself, so the host's limits must be out of reach.
const unlimited = 1_000_000;
const defaultMaxComplete = 1000;
// The default of BullMQ.
const defaultLockDuration = 30_000;

/**
 * One worker runs all processors, as one process of the application does under BullMQ.
 * @param {QueueWorker[]} processors
 * @param {QueueOptions | undefined} shared has the server and the prefix of the host's stores
 * @param {{command: string[]} | {socket: string}} worker
 * @returns {string} one line of JSON
 */
function hostConfig(processors, shared, worker) {
  const home = shared ? new Store("", shared, () => {}) : processors[0].store;
  /** @type {Record<string, object>} */
  const transports = {};
  const transportName = (/** @type {Store} */ store) => addTransport(transports, transportOf(store.client));
  const storeTransport = transportName(home);
  /** @type {Record<string, object>} */
  const processes = {};
  let slots = 0;
  for (const processor of processors) {
    const name = processName(processor);
    if (Object.hasOwn(processes, name)) throw new Error(`two queues would both have the process name ${name}: rename the queue ${processor.name}`);
    processes[name] = processOf(processor, transportName(processor.store));
    slots += processor.concurrency;
  }
  // A change of the pool restarts every process. The spare room lets most deploys add a queue without that.
  const concurrency = Math.ceil(slots / 100) * 100;
  const config = {
    transports,
    state: { transport: storeTransport, prefix: `${home.prefix}:state` },
    tracking: { transport: storeTransport, prefix: `${home.prefix}:tracking`, max_complete: maxComplete(processors, "socket" in worker) },
    processes,
    handlers: { "*": { worker: { ...worker, count: 1, concurrency, max_failures: 0 } } },
  };
  // The host would read the name of a variable after a single dollar sign.
  return JSON.stringify(config).replace(/\$\{/g, (opening) => `$${opening}`);
}

/**
 * The processors share one connection, and so lose their jobs together. None may lose them early.
 * @param {QueueWorker[]} processors
 * @returns {number} milliseconds
 */
function leaseOf(processors) {
  return Math.ceil(Math.max(...processors.map(({ opts }) => opts.lockDuration ?? defaultLockDuration)));
}

/** @param {QueueWorker} processor */
function processName(processor) {
  return processor.name.replace(/[^\w.-]/g, "_");
}

/**
 * The host has one limit for all queues, and cannot see a removeOnComplete that is passed to add.
 * @param {QueueWorker[]} processors
 * @param {boolean} hasDefault is false for runWorker, whose users rely on the host's larger default
 */
function maxComplete(processors, hasDefault) {
  if (fileHasMaxComplete()) return undefined;
  const counts = processors.map(({ opts, queueOptions }) => retentionOf(queueOptions.defaultJobOptions?.removeOnComplete ?? opts.removeOnComplete).count);
  if (!hasDefault && counts.includes(undefined)) return undefined;
  return Math.max(1, ...counts.map((count) => Math.ceil(count ?? defaultMaxComplete)));
}

/** The host refuses a key that both the application and the optional file set. */
function fileHasMaxComplete() {
  try {
    return /^[^#\n]*\bmax_complete\b/m.test(readFileSync(process.env.CONSUMER_CONFIG || "consumer.yaml", "utf8"));
  } catch {
    return false;
  }
}

/**
 * Returns the name of an equal transport, or of the one that it adds.
 * @param {Record<string, object>} transports
 * @param {object} transport
 */
function addTransport(transports, transport) {
  const names = Object.keys(transports);
  const equal = names.find((name) => JSON.stringify(transports[name]) === JSON.stringify(transport));
  const name = equal ?? (names.length === 0 ? "redis" : `redis-${names.length + 1}`);
  transports[name] = transport;
  return name;
}

/**
 * @param {QueueWorker} processor
 * @param {string} transport
 */
function processOf({ name, concurrency, opts, store }, transport) {
  const { drainDelay, limiter, lockDuration, stalledInterval } = opts;
  return {
    transport,
    queue: name,
    library: "nestjs",
    concurrency,
    priority: store.hasLevels ? "levels" : "none",
    handler_timeout: "0s",
    shutdown_timeout: "24h",
    max_defers: unlimited,
    // The delay applies only after a worker's death, because a failed attempt names its own.
    retry: { type: "fixed", max_attempts: unlimited, base_delay: "1s" },
    rate_limit: limiter && { limit: limiter.max, per: duration(limiter.duration), fixed_window: true },
    dead_letter: { prefix: `${store.prefix}:dead:` },
    redis: { prefix: store.prefix, lease: duration(lockDuration), sweep: duration(stalledInterval), block: duration(drainDelay && drainDelay * 1000) },
  };
}

/** @param {number | undefined} milliseconds */
function duration(milliseconds) {
  return milliseconds ? `${Math.ceil(milliseconds)}ms` : undefined;
}

exports.hostConfig = hostConfig;
exports.leaseOf = leaseOf;
exports.processName = processName;
