"use strict";
const { Checkpoint } = require("./checkpoint.cjs");
const { Job } = require("./job.cjs");

/** @import { Requests } from "./checkpoint.cjs" */

/** @type {Record<string, [message: string, name: string]>} */
const cancellations = {
  timeout: ["the job has timed out", "TimeoutError"],
  shutdown: ["the host is stopping", "AbortError"],
  cancelled: ["the job was cancelled", "AbortError"],
};

/** One request of the host: a job, or the jobs of a bulk call. */
class Call {
  /** @type {AbortController | undefined} */
  #controller; // created on demand, because it costs more than a fast job
  #requests;
  ended = false;

  /**
   * @param {{run?: number, job?: any, jobs?: any[]}} request
   * @param {(message: object) => void} send
   * @param {Requests} [requests] is left out in a unit test
   */
  constructor({ run, job, jobs }, send, requests) {
    this.#requests = requests;
    this.run = run;
    this.isBulk = jobs !== undefined;
    /** @type {Job[]} */
    this.jobs = (jobs ?? [job]).map((envelope, index) => new Job(envelope, (message) => send({ ...this.address(index), ...message }), this));
  }

  /**
   * Returns the members that name a job in a message.
   * @param {number} index -1 for the whole call
   */
  address(index) {
    if (this.run === undefined) return { jobId: this.jobs[0].id };
    return { run: this.run, index: this.isBulk && index >= 0 ? index : undefined };
  }

  /**
   * Returns the checkpoint of one of the call's jobs.
   * @param {Job} job
   * @param {unknown} value of its envelope
   */
  checkpointOf(job, value) {
    return new Checkpoint(value, this.#requests, this.address(this.jobs.indexOf(job)));
  }

  get signal() {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** @param {unknown} reason */
  abort(reason) {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  /** @param {string} reason of the host */
  cancel(reason) {
    this.abort(new DOMException(...(cancellations[reason] ?? cancellations.cancelled)));
  }
}

/**
 * Reports whether the host has ended a job in order to requeue it.
 * @param {AbortSignal} signal
 */
function isShutdown(signal) {
  return signal.reason?.message === cancellations.shutdown[0];
}

exports.Call = Call;
exports.isShutdown = isShutdown;
