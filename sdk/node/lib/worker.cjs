"use strict";
const { checkFunction, Dispatcher } = require("./dispatcher.cjs");
const { currentJob } = require("./job.cjs");
const { Session } = require("./session.cjs");
const { runTrial } = require("./trial.cjs");

/** @import { Job } from "./job.cjs" */
/** @import { Outcome } from "./outcome.cjs" */

/** @typedef {(job: Job, next: () => Promise<unknown>) => unknown} Middleware */
/** @typedef {(error: unknown, job: Job | undefined) => unknown} ErrorHook */
/** @typedef {{type: string, payload?: object, id?: string, meta?: Record<string, unknown>, attempt?: number, maxAttempts?: number, checkpoint?: unknown}} TestJob */

/**
 * @typedef {object} JobOutcome
 * @property {"SUCCESS" | "RETRY" | "DEFER" | "FAIL" | "DISCARD" | "UNREGISTERED"} status
 * @property {any} [result] as it would be stored
 * @property {string} [error] the text for the log and the dead letter
 * @property {unknown} [thrown] the error itself
 * @property {number} [delayMs]
 * @property {string[]} logs
 * @property {{done: number, total: number, data?: any}[]} progress
 * @property {Map<string, object>} [steps] added to the workflow
 * @property {string[]} [skip] the names of the steps that it skips
 * @property {any} [checkpoint] the job's last one
 * @property {string} [retired] the reason, if the job has retired its worker
 */

/** A resident worker. It runs as many jobs at once as the host's `worker.concurrency` allows. */
class Worker {
  #dispatcher = new Dispatcher();
  /** @type {Session | undefined} */
  #session;
  /** @type {string | undefined} */
  #retirement;

  /**
   * Registers the handler for a job type, or a pattern with *. Its return value, awaited, is the job's result.
   * @template [Payload=any]
   * @param {string} pattern
   * @param {(job: Job<Payload>) => unknown} handler
   */
  handle(pattern, handler) {
    this.#dispatcher.add({ pattern, handler, bulk: false });
  }

  /**
   * Registers a handler that takes the jobs of a bulk call. It returns nothing, or an array with each
   * job's result, in which an error fails that job. An error that it throws fails all jobs, unless it is a Split.
   * @template [Payload=any]
   * @param {string} pattern
   * @param {(jobs: Job<Payload>[]) => unknown} handler
   */
  handleBulk(pattern, handler) {
    this.#dispatcher.add({ pattern, handler, bulk: true });
  }

  /**
   * Gives some jobs to one handler whatever their type. It is for the worker of a framework.
   * @protected
   * @param {(job: Job) => boolean} accepts
   * @param {(job: Job) => unknown} handler
   */
  handleFirst(accepts, handler) {
    this.#dispatcher.first = { accepts, route: { handler, bulk: false } };
  }

  /**
   * Adds middleware around every job; the first is the outermost. A value that it returns replaces the result or error of next().
   * @param {Middleware} middleware
   */
  use(middleware) {
    checkFunction(middleware, "middleware");
    this.#dispatcher.middleware.push(middleware);
  }

  /**
   * Adds a hook for errors other than an Outcome. An uncaught error may have no job.
   * @param {ErrorHook} hook
   */
  onError(hook) {
    checkFunction(hook, "an error hook");
    this.#dispatcher.errorHooks.push(hook);
  }

  /**
   * Gives an error class a result other than Retry. The first match wins.
   * @param {new (...args: never[]) => Error} type
   * @param {typeof Outcome} outcome
   */
  mapError(type, outcome) {
    this.#dispatcher.mappedErrors.push({ type, status: new outcome().status });
  }

  /**
   * Asks the host to replace this worker once its running jobs have ended.
   * @param {string} [reason]
   */
  retire(reason = "") {
    const job = currentJob();
    if (this.#session) this.#session.retire(String(reason));
    else if (job) job.retire(reason);
    else this.#retirement ??= String(reason);
  }

  /** Runs jobs until the host stops the worker. */
  async run() {
    if (this.#session) throw new Error("run was already called on this worker");
    this.#session = new Session(this.#dispatcher);
    await this.#session.run(this.#retirement);
  }

  /**
   * Runs the jobs of one connection from a host that the application has started. It is for the worker of a framework.
   * @protected
   * @param {any} channel a SocketChannel, whose type is not exported
   */
  async runAttached(channel) {
    await new Session(this.#dispatcher, channel).runAttached();
  }

  /**
   * Runs one attempt at a job without a host, with the middleware and hooks.
   * @param {TestJob} job
   * @param {{signal?: AbortSignal}} [options] signal aborts the job's own
   * @returns {Promise<JobOutcome>}
   */
  async runJob(job, options) {
    const [outcome] = await this.runBulk([job], options);
    return outcome;
  }

  /**
   * Is runJob for the jobs of one bulk call.
   * @param {Iterable<TestJob>} jobs
   * @param {{signal?: AbortSignal}} [options]
   * @returns {Promise<JobOutcome[]>}
   */
  async runBulk(jobs, options) {
    return await runTrial(this.#dispatcher, [...jobs], options?.signal);
  }
}

exports.Worker = Worker;
