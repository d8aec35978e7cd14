// Runs the jobs of a bulk handler. Each job passes its middleware and then waits here. When all
// have arrived or ended, the handler is called.
"use strict";
const { AsyncResource } = require("node:async_hooks");
const { context } = require("./context.cjs");
const { Split } = require("./outcome.cjs");
const { isError } = require("./reply.cjs");

/** @import { Call } from "./call.cjs" */
/** @import { Job } from "./job.cjs" */
/** @typedef {{job: Job, scope: AsyncResource, resolve: (result: unknown) => void, reject: (error: unknown) => void}} Entry */

// A middleware may be waiting for a job that has arrived, for example at a semaphore.
const middlewareWaitMs = 100;

class Batch {
  #handler;
  #call;
  /** @type {Set<Job>} */
  #expected = new Set();
  /** @type {Entry[]} */
  #arrived = [];
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #outside = new AsyncResource("goconsumer.call"); // the async context before any middleware
  #calls = Promise.resolve(); // one at a time

  /**
   * @param {(jobs: Job[]) => unknown} handler
   * @param {Call} call
   */
  constructor(handler, call) {
    this.#handler = handler;
    this.#call = call;
  }

  /** @param {Job} job */
  expect(job) {
    this.#expected.add(job);
  }

  /**
   * Returns the job's result.
   * @param {Job} job
   * @returns {Promise<unknown>}
   */
  join(job) {
    return new Promise((resolve, reject) => {
      this.#arrived.push({ job, scope: new AsyncResource("goconsumer.job"), resolve, reject });
      this.stopExpecting(job);
    });
  }

  /** @param {Job} job */
  stopExpecting(job) {
    this.#expected.delete(job);
    if (this.#arrived.length === 0) return;
    if (this.#expected.size === 0) this.#start();
    else this.#timer = this.#timer?.refresh() ?? setTimeout(() => this.#start(), middlewareWaitMs);
  }

  #start() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const positions = new Map(this.#call.jobs.map((job, index) => [job, index]));
    const entries = this.#arrived.sort((a, b) => Number(positions.get(a.job)) - Number(positions.get(b.job)));
    this.#arrived = [];
    this.#calls = this.#calls.then(() => this.#run(entries));
  }

  /** @param {Entry[]} entries */
  async #run(entries) {
    const jobs = entries.map((entry) => entry.job);
    // Middleware does not run again after a split, so the steps that it has added or skipped stay.
    const before = jobs.map((job) => ({ job, added: job.addedSteps.size, skipped: job.skippedSteps }));
    try {
      this.#call.signal.throwIfAborted();
      const source = { call: this.#call, job: jobs.length === 1 ? jobs[0] : undefined };
      // What one job's middleware has stored, such as a tenant, must not apply to the other jobs.
      const scope = jobs.length === 1 ? entries[0].scope : this.#outside;
      settle(entries, await scope.runInAsyncScope(() => context.run(source, this.#handler, jobs)));
    } catch (error) {
      if (error instanceof Split && entries.length > 1) {
        for (const { job, added, skipped } of before) {
          job.addedSteps = new Map([...job.addedSteps].slice(0, added));
          job.skippedSteps = skipped;
        }
        const half = Math.floor(entries.length / 2);
        await this.#run(entries.slice(0, half));
        await this.#run(entries.slice(half));
        return;
      }
      for (const { reject } of entries) reject(error instanceof Split ? error.cause : error);
    }
  }
}

/**
 * @param {Entry[]} entries
 * @param {unknown} returned
 */
function settle(entries, returned) {
  const results = returned ?? entries.map(() => undefined);
  if (!Array.isArray(results) || results.length !== entries.length) {
    const got = Array.isArray(results) ? `${results.length} results` : `a value of type ${typeof results}`;
    throw new TypeError(`a bulk handler must return nothing, or an array with a result per job: it returned ${got} for ${entries.length} jobs`);
  }
  entries.forEach(({ resolve, reject }, index) => {
    Promise.resolve(results[index]).then((result) => (isError(result) ? reject(result) : resolve(result)), reject);
  });
}

exports.Batch = Batch;
