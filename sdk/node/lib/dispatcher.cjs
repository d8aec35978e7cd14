// Passes the jobs of a call through the middleware to their handlers, and turns errors into replies.
"use strict";
const { types } = require("node:util");
const { Batch } = require("./batch.cjs");
const { context } = require("./context.cjs");
const { Hold, Outcome, Yielded } = require("./outcome.cjs");
const { describe } = require("./reply.cjs");
const { inSentryScope, reportToSentry } = require("./sentry.cjs");

/** @import { Call } from "./call.cjs" */
/** @import { Job } from "./job.cjs" */
/** @import { Reply } from "./reply.cjs" */
/** @import { ErrorHook, Middleware } from "./worker.cjs" */
/** @typedef {{pattern: string, rank: number, regexp: RegExp, bulk: boolean, handler: (argument: any) => unknown}} Route */
/** @typedef {Pick<Route, "bulk" | "handler">} Target */

class Dispatcher {
  /** @type {Route[]} */
  #routes = [];
  /**
   * A route that comes before those by type.
   * @type {{accepts: (job: Job) => boolean, route: Target} | undefined}
   */
  first;
  /** @type {Middleware[]} */
  middleware = [];
  /** @type {ErrorHook[]} */
  errorHooks = [];
  /** @type {{type: Function, status: string}[]} */
  mappedErrors = [];

  /** @param {Pick<Route, "pattern" | "bulk" | "handler">} route */
  add({ pattern, bulk, handler }) {
    if (typeof pattern !== "string" || pattern === "") throw new TypeError("a handler needs a job type or pattern");
    checkFunction(handler, `the handler for ${pattern}`);
    if (this.#routes.some((route) => route.pattern === pattern)) throw new Error(`${pattern} already has a handler`);
    const source = pattern.replace(/[^\w*]/g, "\\$&").replaceAll("*", ".*");
    // The exact type wins, then the longest text before the first *.
    const rank = pattern.includes("*") ? pattern.indexOf("*") : Number.MAX_SAFE_INTEGER;
    this.#routes.push({ pattern, rank, regexp: new RegExp(`^${source}$`, "s"), bulk, handler });
    this.#routes.sort((a, b) => b.rank - a.rank);
  }

  /**
   * Returns a reply for each job. The handlers of a bulk call take turns, because the call has one slot.
   * @param {Call} call
   * @returns {Promise<Reply[]>}
   */
  async run(call) {
    /** @type {Reply[]} */
    const replies = [];
    const routes = call.jobs.map((job) => this.#routeOf(job));
    for (const [index, job] of call.jobs.entries()) {
      const route = routes[index];
      if (replies[index]) continue;
      if (!route) replies[index] = { status: "UNREGISTERED", error: `the worker has no handler for job type ${job.type}` };
      else if (route.bulk) await this.#runBatch(call, route, routes, replies);
      else replies[index] = await this.#attemptInContext(call, job, route.handler);
    }
    return replies;
  }

  /** @param {Job} job */
  #routeOf(job) {
    if (this.first?.accepts(job)) return this.first.route;
    return this.#routes.find(({ regexp }) => regexp.test(job.type));
  }

  /**
   * Fills in the replies of the jobs that have the route.
   * @param {Call} call
   * @param {Target} route
   * @param {(Target | undefined)[]} routes of all jobs
   * @param {Reply[]} replies
   */
  async #runBatch(call, route, routes, replies) {
    const batch = new Batch(route.handler, call);
    const own = [...call.jobs.entries()].filter(([index]) => routes[index] === route);
    for (const [, job] of own) batch.expect(job);
    const attempts = own.map(async ([index, job]) => {
      replies[index] = await this.#attemptInContext(call, job, () => batch.join(job));
      batch.stopExpecting(job);
    });
    await Promise.all(attempts);
  }

  /**
   * @param {Call} call
   * @param {Job} job
   * @param {(job: Job) => unknown} handler
   * @returns {Promise<Reply>}
   */
  #attemptInContext(call, job, handler) {
    return context.run({ call, job }, () => inSentryScope(() => this.#attempt(job, handler)));
  }

  /**
   * @param {Job} job
   * @param {(job: Job) => unknown} handler
   * @returns {Promise<Reply>}
   */
  async #attempt(job, handler) {
    try {
      const result = await this.#chain(job, handler, 0);
      const steps = job.addedSteps.size > 0 ? job.addedSteps : undefined;
      const skip = job.skippedSteps.length > 0 ? job.skippedSteps : undefined;
      return { status: "SUCCESS", result, steps, skip };
    } catch (error) {
      return await this.#failure(error, job);
    }
  }

  /**
   * @param {Job} job
   * @param {(job: Job) => unknown} handler
   * @param {number} position of the next middleware
   * @returns {unknown}
   */
  #chain(job, handler, position) {
    if (position === this.middleware.length) return handler(job);
    /** @type {Promise<unknown> | undefined} */
    let inner;
    const next = () => {
      inner = (async () => await this.#chain(job, handler, position + 1))();
      inner.catch(() => {}); // awaited below, unless the middleware replaces the result
      return inner;
    };
    // A middleware that forgets to await or return next() must not lose the handler's result or error.
    return Promise.resolve(this.middleware[position](job, next)).then((result) => (result === undefined ? inner : result));
  }

  /**
   * @param {unknown} error
   * @param {Job} job
   * @returns {Promise<Reply>}
   */
  async #failure(error, job) {
    if (error instanceof Outcome) {
      const hold = error instanceof Hold || undefined;
      const continues = error instanceof Yielded || undefined;
      return { status: error.status, error: error.message, retryAfterMs: error.delayMs, hold, continues, thrown: error };
    }
    const mapped = this.mappedErrors.find(({ type }) => error instanceof type);
    if (!isInterruption(error, job.signal)) {
      if (!mapped) reportToSentry(error, job);
      await this.callErrorHooks(error, job);
    }
    return { status: mapped?.status ?? "RETRY", error: describe(error), thrown: error };
  }

  /**
   * @param {unknown} error
   * @param {Job | undefined} job
   */
  async callErrorHooks(error, job) {
    for (const hook of this.errorHooks) {
      try {
        await hook(error, job);
      } catch (failure) {
        console.error(`the error hook failed: ${describe(failure)}`);
      }
    }
  }
}

/**
 * Reports whether the error only passes on an abort. A timeout is a fault of the job, so it does not count.
 * @param {any} error
 * @param {AbortSignal} signal
 */
function isInterruption(error, signal) {
  return signal.aborted && signal.reason?.name !== "TimeoutError" && (error === signal.reason || error?.name === "AbortError");
}

/**
 * @param {unknown} value
 * @param {string} subject
 */
function checkFunction(value, subject) {
  if (typeof value !== "function") throw new TypeError(`${subject} must be a function, not ${typeof value}`);
  if (types.isGeneratorFunction(value)) throw new TypeError(`${subject} is a generator function, whose body would not run`);
}

exports.checkFunction = checkFunction;
exports.Dispatcher = Dispatcher;
