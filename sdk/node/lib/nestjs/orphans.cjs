// An orphan is a running job whose host has died or has lost its lease. A resident worker would be
// killed, but the application goes on, and gets the job again from a host that knows nothing of that run.
"use strict";
const { isShutdown } = require("../call.cjs");
const { tokenOf } = require("./message.cjs");

/** @import { Job } from "../job.cjs" */

// A result is never asked for if another process gets the job.
const resultLifetimeMs = 3_600_000;

class Orphans {
  /** @type {Map<Job, Promise<unknown>>} */
  #running = new Map();
  /** @type {Map<string, {result: unknown, expiresAt: number}>} */
  #succeeded = new Map();

  /**
   * Is the middleware of every job. Only the host knows the jobs' keys, so a job waits for all orphans of its queue.
   * @param {Job} job
   * @param {() => Promise<unknown>} next
   */
  async guard(job, next) {
    const run = this.#run(job, next);
    const onAbort = () => {
      if (isShutdown(job.signal)) this.#running.set(job, run);
    };
    job.signal.addEventListener("abort", onAbort);
    try {
      return await run;
    } finally {
      job.signal.removeEventListener("abort", onAbort);
      this.#running.delete(job);
    }
  }

  async awaitAll() {
    await Promise.allSettled(this.#running.values());
  }

  /**
   * @param {Job} job
   * @param {() => Promise<unknown>} next
   */
  async #run(job, next) {
    const earlier = [...this.#running].filter(([orphan]) => orphan.meta.bullQueue === job.meta.bullQueue);
    await Promise.allSettled(earlier.map(([, run]) => run));
    job.signal.throwIfAborted();

    const identity = `${job.meta.bullQueue}:${tokenOf({ jobId: job.id, meta: job.meta })}`;
    const success = this.#takeSuccess(identity);
    if (success) return success.result;
    const result = await next();
    // The outcome of a workflow's step is more than its result.
    if (isShutdown(job.signal) && !job.stepName) this.#succeeded.set(identity, { result, expiresAt: Date.now() + resultLifetimeMs });
    return result;
  }

  /** @param {string} identity */
  #takeSuccess(identity) {
    for (const [oldest, { expiresAt }] of this.#succeeded) {
      if (expiresAt > Date.now()) break;
      this.#succeeded.delete(oldest);
    }
    const success = this.#succeeded.get(identity);
    this.#succeeded.delete(identity);
    return success;
  }
}

exports.Orphans = Orphans;
