// A client for the host's REST API.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const { ApiError, BatchError, JobFailed, ResultNotStored, WaitTimeout, WorkflowFailed } = require("./errors.cjs");
const { parse, stringify } = require("./json.cjs");
const { approval, rejection } = require("./signal.cjs");
const { userToken } = require("./user-token.cjs");
const { stepsDocument } = require("./workflow.cjs");

/** @import { Part } from "./workflow.cjs" */

const requestTimeoutMs = 30_000;
const workflowChangeTimeoutMs = 300_000; // for up to 200,000 steps
const pollMs = 15_000;
const maxWarnings = 20;
/** @type {Set<string>} The warnings about workflows that this process has emitted. */
const warned = new Set();
const transient = [0, 429, 502, 503, 504];
const finishedStates = ["complete", "dead", "discarded"];

/**
 * @typedef {object} NewJob
 * @property {string} type
 * @property {object} [payload]
 * @property {string} [process] optional if exactly one process takes the type
 * @property {string} [id]
 * @property {Record<string, unknown>} [meta]
 * @property {string | number} [priority]
 * @property {number} [delayMs]
 * @property {number} [maxAttempts]
 */

/** @typedef {{id: string, process?: string}} JobRef */
/** @typedef {{id: string, process: string, state: string, [field: string]: any}} JobRecord */
/** @typedef {{id: string, state: string, error?: string, counts: Record<string, number>, [field: string]: any}} WorkflowStatus */
/** @typedef {"waiting" | "awaiting" | "queued" | "running" | "succeeded" | "failed" | "skipped" | "cancelled"} StepState */
/** @typedef {{name: string, state: StepState | (string & {}), result?: any, error?: string, reason?: string, sender?: string, [field: string]: any}} StepStatus */

/**
 * The answer to a signal or rejection that a step has accepted.
 * @typedef {object} SignalReceipt
 * @property {StepState} state a waiting step keeps the signal until its needs have ended
 * @property {boolean} repeated the step had the same signal before, so nothing has changed
 */

/**
 * @typedef {object} Schedule
 * @property {string} name
 * @property {string} type
 * @property {string} [cron] set this or every
 * @property {string} [timezone] of cron; the default is UTC
 * @property {string} [every] such as 90s, 10m or 1d
 * @property {"latest" | "all" | "skip"} [missed]
 * @property {string} [process] optional if exactly one process takes the type
 * @property {object} [payload]
 * @property {Record<string, unknown>} [meta]
 */

/** @typedef {Schedule & {paused: boolean, source: string, next_run?: string, last_run?: string | null, [field: string]: any}} ScheduleStatus */
/** @typedef {{at: Date} | {delayMs: number}} NewTime */

/**
 * The methods that Client, FakeClient, Outbox, PostgresQueue and RedisQueue share.
 * @typedef {{publish(job: NewJob): Promise<JobRef>, publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>}} Publisher
 */

/**
 * Lets the result of getSchedule be changed and saved. Any other object keeps its members, so that the host names a misspelt one.
 * @param {Schedule} schedule
 * @returns {Schedule}
 */
function withoutStatus(schedule) {
  if (!("source" in schedule && "paused" in schedule)) return schedule;
  const { name, type, cron, timezone, every, missed, process, payload, meta } = schedule;
  return { name, type, cron: cron || undefined, timezone: (cron && timezone) || undefined, every: every || undefined, missed, process, payload, meta };
}

/** Publishes and controls jobs, workflows and schedules. */
class Client {
  #url;
  #token;

  /**
   * @param {string} url of the admin server, such as http://127.0.0.1:9090
   * @param {string} [token] without one, a server on this machine gets the one that it has made
   */
  constructor(url, token = "") {
    if (!/^https?:\/\/[^/@]+(\/|$)/.test(url)) throw new TypeError("url must be http:// or https://, without credentials");
    if (/\p{Cc}/u.test(token.trim())) throw new TypeError("token must not contain control characters");
    this.#url = url.replace(/\/+$/, "");
    this.#token = token.trim();
  }

  /**
   * Resolves once the broker has confirmed the job. Failures are not retried.
   * @param {NewJob} job
   * @returns {Promise<JobRef>}
   */
  async publish(job) {
    const { id, process } = await this.#request("POST", "/jobs", fields(job));
    return { id, process };
  }

  /**
   * Publishes up to 1,000 jobs in one request. Throws BatchError if some fail.
   * @param {Iterable<NewJob>} jobs
   * @returns {Promise<JobRef[]>}
   */
  async publishBatch(jobs) {
    /** @type {{items: (JobRef & {error?: {status: number, detail: string}})[]}} */
    const { items } = await this.#request("POST", "/jobs/batch", { jobs: Array.from(jobs, fields) });
    const refs = items.map(({ id, process }) => ({ id, process }));
    if (items.some((item) => item.error)) {
      throw new BatchError(items.map(({ error }, i) => (error ? new ApiError(error.status, error) : refs[i])));
    }
    return refs;
  }

  /**
   * Returns the job's tracking record.
   * @param {JobRef} job
   * @returns {Promise<JobRecord>}
   */
  async get(job) {
    return await this.#request("GET", path(job, ""));
  }

  /**
   * Cancels a waiting or running job.
   * @param {JobRef} job
   */
  async cancel(job) {
    await this.#request("POST", path(job, "/cancel"));
  }

  /**
   * Moves a waiting job to a time, or to a delay from now.
   * @param {JobRef} job
   * @param {NewTime} time
   */
  async reschedule(job, time) {
    await this.#request("POST", path(job, "/reschedule"), timeChange(time));
  }

  /**
   * Returns the job's result, or throws JobFailed, ResultNotStored or WaitTimeout. The wait continues while the host restarts.
   * @param {JobRef} job
   * @param {{timeoutMs?: number}} [options]
   * @returns {Promise<any>}
   */
  async wait(job, { timeoutMs = 60_000 } = {}) {
    const record = await this.#poll((query) => path(job, "/wait", query), finishedStates, timeoutMs, `job ${job.id}`);
    return resultOf(record);
  }

  /**
   * Returns the workflow's id. Submitting a stored id again changes nothing.
   * @param {Part} steps
   * @param {{id?: string, name?: string, timeoutMs?: number, retentionMs?: number}} [options]
   * @returns {Promise<string>}
   */
  async submitWorkflow(steps, { timeoutMs, retentionMs, ...rest } = {}) {
    const body = { timeout_ms: timeoutMs, retention_ms: retentionMs, ...rest, steps: stepsDocument(steps) };
    const { id, warnings = [] } = await this.#request("POST", "/workflows", body);
    for (const warning of warnings) {
      if (warned.has(warning) || warned.size >= maxWarnings) continue;
      warned.add(warning);
      process.emitWarning(`workflow ${id}: ${warning}`);
    }
    return id;
  }

  /**
   * Returns the workflow's status.
   * @param {string} id
   * @returns {Promise<WorkflowStatus>}
   */
  async getWorkflow(id) {
    return await this.#request("GET", workflowPath(id, ""));
  }

  /**
   * Returns the status after success, or throws WorkflowFailed or WaitTimeout.
   * @param {string} id
   * @param {{timeoutMs?: number}} [options]
   * @returns {Promise<WorkflowStatus>}
   */
  async waitWorkflow(id, { timeoutMs = 60_000 } = {}) {
    const status = await this.#poll((query) => workflowPath(id, "/wait", query), ["succeeded", "failed", "cancelled"], timeoutMs, `workflow ${id}`);
    if (status.state !== "succeeded") throw new WorkflowFailed(status);
    return status;
  }

  /**
   * Yields the matching steps, reading a page at a time.
   * @param {string} id
   * @param {{name?: string, neededBy?: string, state?: StepStatus["state"], process?: string, type?: string, results?: boolean, cursor?: string}} [query]
   * @returns {AsyncGenerator<StepStatus, void>}
   */
  async *workflowSteps(id, { neededBy, results = true, cursor, ...rest } = {}) {
    do {
      const page = await this.#request("GET", workflowPath(id, "/steps", { needed_by: neededBy, results, cursor, limit: 1000, ...rest }));
      yield* page.steps;
      cursor = page.next;
    } while (cursor);
  }

  /**
   * Adds steps on behalf of the running step named parent.
   * @param {string} id
   * @param {string} parent
   * @param {Part} steps
   */
  async addSteps(id, parent, steps) {
    await this.#request("POST", workflowPath(id, "/steps"), { parent, steps: stepsDocument(steps) });
  }

  /**
   * Lets a step that waits for a signal succeed. Repeating the call succeeds and changes nothing, so repeat it after an outage.
   * If the wait has ended in another way, it throws an ApiError with endedBy.
   * @param {string} id
   * @param {string} step
   * @param {{result?: unknown, sender?: string}} [options] sender is shown with the step, beside the name of the token
   * @returns {Promise<SignalReceipt>}
   */
  async signalWorkflow(id, step, options = {}) {
    return await this.#request("POST", workflowPath(id, "/signal"), { step, ...approval(options) });
  }

  /**
   * Fails a step that waits for a signal. It is otherwise like signalWorkflow.
   * @param {string} id
   * @param {string} step
   * @param {string} reason becomes the step's error, and must not be empty
   * @param {{sender?: string}} [options]
   * @returns {Promise<SignalReceipt>}
   */
  async rejectStep(id, step, reason, options = {}) {
    return await this.#request("POST", workflowPath(id, "/signal"), { step, ...rejection(reason, options) });
  }

  /**
   * Cancels a running workflow.
   * @param {string} id
   * @param {{force?: boolean}} [options] force also cancels always and failed steps
   * @returns {Promise<WorkflowStatus>}
   */
  async cancelWorkflow(id, options = {}) {
    return await this.#request("POST", workflowPath(id, "/cancel"), options);
  }

  /**
   * Runs the failed and cancelled steps again.
   * @param {string} id
   * @returns {Promise<WorkflowStatus>}
   */
  async retryWorkflow(id) {
    return await this.#request("POST", workflowPath(id, "/retry"));
  }

  /**
   * Creates a run-time schedule. A name that is taken is an ApiError.
   * @param {Schedule} schedule
   * @returns {Promise<ScheduleStatus>}
   */
  async createSchedule(schedule) {
    return await this.#request("POST", "/schedules", schedule);
  }

  /**
   * Creates or replaces a run-time schedule. A pause stays.
   * @param {Schedule} schedule
   * @returns {Promise<ScheduleStatus>}
   */
  async saveSchedule(schedule) {
    const { name, ...definition } = withoutStatus(schedule);
    return await this.#request("PUT", schedulePath(name), definition);
  }

  /**
   * Returns a schedule's definition with its last and next run.
   * @param {string} name
   * @returns {Promise<ScheduleStatus>}
   */
  async getSchedule(name) {
    return await this.#request("GET", schedulePath(name));
  }

  /**
   * Yields the matching schedules, reading a page at a time.
   * @param {{process?: string, type?: string}} [query]
   * @returns {AsyncGenerator<ScheduleStatus, void>}
   */
  async *schedules(query = {}) {
    /** @type {string | undefined} */
    let cursor;
    do {
      const page = await this.#request("GET", `/schedules?${queryString({ ...query, cursor })}`);
      if (page.error) throw new ApiError(502, { detail: page.error }); // the run-time schedules are missing
      yield* page.items;
      cursor = page.next_cursor;
    } while (cursor);
  }

  /**
   * Pauses a schedule on all hosts.
   * @param {string} name
   * @returns {Promise<ScheduleStatus>}
   */
  async pauseSchedule(name) {
    return await this.#request("POST", schedulePath(name, "/pause"));
  }

  /**
   * Resumes a schedule with its next tick.
   * @param {string} name
   * @returns {Promise<ScheduleStatus>}
   */
  async resumeSchedule(name) {
    return await this.#request("POST", schedulePath(name, "/resume"));
  }

  /**
   * Publishes the schedule's job now.
   * @param {string} name
   * @returns {Promise<JobRef>}
   */
  async runSchedule(name) {
    return { id: (await this.#request("POST", schedulePath(name, "/run"))).job_id };
  }

  /**
   * Deletes a run-time schedule.
   * @param {string} name
   */
  async deleteSchedule(name) {
    await this.#request("DELETE", schedulePath(name));
  }

  /**
   * Repeats a long poll until the reply has one of the states.
   * @param {(query: Record<string, string>) => string} route
   * @param {string[]} states
   * @param {number} timeoutMs
   * @param {string} subject for the message of WaitTimeout
   */
  async #poll(route, states, timeoutMs, subject) {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      const poll = Math.ceil(Math.min(Math.max(deadline - performance.now(), 1), pollMs));
      let reply;
      try {
        reply = await this.#request("GET", route({ timeout_ms: String(poll) }));
      } catch (error) {
        if (!(error instanceof ApiError && transient.includes(error.status) && performance.now() < deadline)) throw error;
        await sleep(250);
        continue;
      }
      if (states.includes(reply.state)) return reply;
      if (performance.now() >= deadline) throw new WaitTimeout(`${subject} is still ${reply.state}`);
    }
  }

  /**
   * @param {string} method
   * @param {string} route
   * @param {object} [content]
   */
  async #request(method, route, content) {
    const headers = new Headers({ "Content-Type": "application/json" });
    const token = this.#token || userToken(this.#url);
    if (token) headers.set("Authorization", `Bearer ${token}`);
    const request = { method, headers, body: content && stringify(content) };
    const signal = AbortSignal.timeout(method === "POST" && route.startsWith("/workflows") ? workflowChangeTimeoutMs : requestTimeoutMs);
    const { status, text } = await fetch(`${this.#url}/api/v1${route}`, { ...request, signal, redirect: "manual" })
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch((error) => {
        const cause = error.cause?.errors?.[0] ?? error.cause ?? error; // an AggregateError has no message
        const failure = new ApiError(0, { detail: `no response from ${this.#url}: ${cause}` });
        failure.unconfirmed = cause.syscall !== "connect" && cause.syscall !== "getaddrinfo";
        throw failure;
      });
    let reply;
    try {
      reply = status === 204 ? {} : parse(text);
    } catch {
      throw new ApiError(status); // a proxy's error page
    }
    if (status >= 300) throw new ApiError(status, reply);
    return reply;
  }
}

/**
 * Unknown fields are passed on, so that the server rejects a misspelled one.
 * @param {NewJob} job
 */
function fields({ delayMs, maxAttempts, ...rest }) {
  return { delay_ms: delayMs, max_attempts: maxAttempts, ...rest };
}

/**
 * Passes the id in the query, because clients and proxies rewrite some in a path.
 * @param {JobRef} job
 * @param {string} action
 * @param {Record<string, string>} [query]
 */
function path({ id, process }, action, query = {}) {
  if (!id) throw new TypeError("job must be an object with an id");
  return `/jobs/-${action}?${queryString({ ...query, process: process || undefined, id })}`;
}

/**
 * @param {string} id
 * @param {string} action
 * @param {Record<string, unknown>} [query]
 */
function workflowPath(id, action, query = {}) {
  if (!id || typeof id !== "string") throw new TypeError("the workflow's id must be a string that is not empty");
  return `/workflows/${encodeURIComponent(id)}${action}?${queryString(query)}`;
}

/**
 * @param {string} name
 * @param {string} [action]
 */
function schedulePath(name, action = "") {
  if (!name || typeof name !== "string") throw new TypeError("the schedule's name must be a string that is not empty");
  return `/schedules/${encodeURIComponent(name)}${action}`;
}

/** @param {Record<string, unknown>} query */
function queryString(query) {
  return new URLSearchParams(Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
}

/** @param {{at?: Date, delayMs?: number}} time */
function timeChange({ at, delayMs }) {
  if ((at === undefined) === (delayMs === undefined)) throw new TypeError("give either at or delayMs");
  if (at !== undefined && Number.isNaN(at.getTime?.() ?? NaN)) throw new TypeError("at must be a valid Date");
  return { at, delay_ms: delayMs };
}

/** @param {JobRecord} record of a finished job */
function resultOf(record) {
  if (record.state !== "complete") throw new JobFailed(record);
  if (record.reason === "result_not_stored") throw new ResultNotStored(record);
  return record.result ?? null;
}

exports.Client = Client;
exports.finishedStates = finishedStates;
exports.resultOf = resultOf;
exports.timeChange = timeChange;
