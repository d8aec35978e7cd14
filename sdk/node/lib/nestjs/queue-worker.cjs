"use strict";
const { Defer } = require("../outcome.cjs");
const { Attempt } = require("./attempt.cjs");
const { Emitter } = require("./emitter.cjs");
const { Store } = require("./store.cjs");
const { refuseMembers, unsupportedInWorker } = require("./unsupported.cjs");

/** @import { Job as Delivery } from "../job.cjs" */
/** @import { Process, Setup } from "./attempt.cjs" */
/** @import { QueueOptions, WorkerOptions } from "./options.cjs" */

// The host does not report an empty queue, so a gap between jobs counts as one.
const drainedAfterMs = 100;
const closedDelayMs = 100;

// A worker waits for Redis however long it is away, so that it can record the end of its jobs.
const patientConnection = { maxRetriesPerRequest: null, enableOfflineQueue: true, commandTimeout: undefined };

/** The `worker` of a WorkerHost. It emits the events of one processor. */
class QueueWorker extends Emitter {
  /** @type {Setup} */
  #setup;
  /** @type {Set<Promise<unknown>>} */
  #attempts = new Set();
  /** @type {NodeJS.Timeout | undefined} */
  #drainedTimer;
  #isRunning = false;
  /** @type {(() => void) | undefined} */
  #stopFetching;
  /** @type {Promise<void> | undefined} */
  #ending;

  /**
   * @param {string} name of the queue
   * @param {QueueOptions} queueOptions
   * @param {WorkerOptions} opts
   * @param {Process} process
   */
  constructor(name, queueOptions, opts, process) {
    super();
    this.name = name;
    this.opts = opts;
    this.queueOptions = queueOptions;
    this.store = new Store(name, queueOptions, (error) => this.emit("error", error), patientConnection);
    this.#setup = { store: this.store, process, options: opts, defaults: queueOptions.defaultJobOptions, emit: this.emit.bind(this) };
  }

  get concurrency() {
    return this.opts.concurrency ?? 1;
  }

  set concurrency(_) {
    throw new Error("goconsumer/nestjs cannot change worker.concurrency: set it in @Processor, or run consumer concurrency set");
  }

  isRunning() {
    return this.#isRunning;
  }

  isPaused() {
    return false;
  }

  /**
   * Is called once the process is ready for jobs.
   * @param {() => void} [stopFetching] is given if the application owns its host
   */
  announce(stopFetching) {
    this.#stopFetching = stopFetching;
    this.#isRunning = true;
    this.emit("ready");
  }

  /**
   * Runs one job of the host.
   * @param {Delivery} delivery
   */
  async handle(delivery) {
    if (this.#ending) throw new Defer("the worker is closed", { delayMs: closedDelayMs });
    clearTimeout(this.#drainedTimer);
    const attempt = new Attempt(this.#setup, delivery).run();
    this.#attempts.add(attempt);
    try {
      return await attempt;
    } finally {
      this.#attempts.delete(attempt);
      const isAwaited = this.#attempts.size === 0 && this.listenerCount("drained") > 0;
      if (isAwaited) this.#drainedTimer = setTimeout(() => this.emit("drained"), drainedAfterMs).unref();
    }
  }

  /**
   * Takes no further job, and waits for the running ones and the listeners.
   * @param {boolean} [force] does not wait
   */
  async close(force = false) {
    if (!this.#isRunning) return await this.awaitListeners();
    if (!this.#stopFetching) throw new Error("under runWorker, goconsumer/nestjs cannot close a worker while it gets jobs: use queue.pause");
    this.#stopFetching();
    const ending = this.end();
    if (!force) await ending;
  }

  /** Is called when the host stops sending jobs. */
  end() {
    this.#ending ??= this.#end();
    return this.#ending;
  }

  async #end() {
    this.emit("closing", "closing queue");
    await Promise.allSettled(this.#attempts);
    clearTimeout(this.#drainedTimer);
    this.#isRunning = false;
    await this.awaitListeners();
    this.emit("closed");
    await this.awaitListeners();
  }
}

refuseMembers(QueueWorker.prototype, "worker.", unsupportedInWorker);

exports.QueueWorker = QueueWorker;
