"use strict";
const { Attempt } = require("./attempt.cjs");
const { Emitter } = require("./emitter.cjs");
const { Store } = require("./store.cjs");
const { refuseMembers, unsupportedInWorker } = require("./unsupported.cjs");

/** @import { Job as Delivery } from "../job.cjs" */
/** @import { Process, Setup } from "./attempt.cjs" */
/** @import { QueueOptions, WorkerOptions } from "./options.cjs" */

// The host does not report an empty queue, so a gap between jobs counts as one.
const drainedAfterMs = 100;

// A worker waits for Redis however long it is away, so that it can record the end of its jobs.
const patientConnection = { maxRetriesPerRequest: null, enableOfflineQueue: true, commandTimeout: undefined };

/** The `worker` of a WorkerHost. It emits the events of one processor, which gets jobs only in a resident worker. */
class QueueWorker extends Emitter {
  /** @type {Setup} */
  #setup;
  #activeJobs = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #drainedTimer;
  #isRunning = false;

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

  /** Is called once the process is ready for jobs. */
  announce() {
    this.#isRunning = true;
    this.emit("ready");
  }

  /**
   * Runs one job of the host.
   * @param {Delivery} delivery
   */
  async handle(delivery) {
    clearTimeout(this.#drainedTimer);
    this.#activeJobs++;
    try {
      return await new Attempt(this.#setup, delivery).run();
    } finally {
      this.#activeJobs--;
      const isAwaited = this.#activeJobs === 0 && this.listenerCount("drained") > 0;
      if (isAwaited) this.#drainedTimer = setTimeout(() => this.emit("drained"), drainedAfterMs).unref();
    }
  }

  /** Waits for the listeners. It is for a shutdown hook, because only the host can stop sending jobs. */
  async close() {
    if (this.#isRunning) throw new Error("goconsumer/nestjs cannot close a worker while it gets jobs: use queue.pause");
    await this.awaitListeners();
  }

  /** Is called when the host has stopped sending jobs and all of them have ended. */
  async end() {
    clearTimeout(this.#drainedTimer);
    this.emit("closing", "closing queue");
    this.#isRunning = false;
    await this.awaitListeners();
    this.emit("closed");
    await this.awaitListeners();
  }
}

refuseMembers(QueueWorker.prototype, "worker.", unsupportedInWorker);

exports.QueueWorker = QueueWorker;
