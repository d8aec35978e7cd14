// A client for the host's REST API.
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "./json.js";
import { stepsDocument } from "./workflow.js";

const requestTimeoutMs = 30_000;
const workflowChangeTimeoutMs = 300_000; // for up to 200,000 steps
const pollMs = 15_000;
const transient = [0, 429, 502, 503, 504];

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
/** @typedef {{name: string, state: string, result?: any, error?: string, [field: string]: any}} StepStatus */

/** A failed request. */
export class ApiError extends Error {
  name = "ApiError";

  /**
   * @param {number} status the HTTP status, or 0 without a response
   * @param {{detail?: string, errors?: {value?: string}[]}} [problem]
   */
  constructor(status, problem) {
    super(problem?.detail ?? `unexpected HTTP ${status} response`);
    this.status = status;
    /** The id of the job that holds the new job's uniqueKey. */
    this.duplicateOf = status === 409 ? problem?.errors?.[0]?.value : undefined;
  }
}

/** Part of a batch failed. */
export class BatchError extends Error {
  name = "BatchError";

  /** @param {(JobRef | ApiError)[]} results one entry per job, in order */
  constructor(results) {
    const errors = results.filter((result) => result instanceof ApiError);
    super(`${errors.length} of ${results.length} jobs failed: ${errors[0].message}`);
    this.results = results;
  }
}

/** The awaited job is dead or was discarded. */
export class JobFailed extends Error {
  name = "JobFailed";

  /** @param {JobRecord} job */
  constructor(job) {
    super(`job ${job.id} is ${job.state}: ${job.error ?? job.reason ?? ""}`);
    this.job = job;
  }
}

/** The awaited workflow has failed or was cancelled. */
export class WorkflowFailed extends Error {
  name = "WorkflowFailed";

  /** @param {WorkflowStatus} workflow */
  constructor(workflow) {
    super(`workflow ${workflow.id} ended as ${workflow.state}: ${workflow.error ?? ""}`);
    this.workflow = workflow;
  }
}

/** The awaited job or workflow has not finished in time. It is not cancelled. */
export class WaitTimeout extends Error {
  name = "WaitTimeout";
}

/** Publishes and controls jobs and workflows. */
export class Client {
  #url;
  #headers = new Headers({ "Content-Type": "application/json" });

  /**
   * @param {string} url of the admin server, such as http://127.0.0.1:9090
   * @param {string} [token]
   */
  constructor(url, token = "") {
    if (!/^https?:\/\/[^/@]+(\/|$)/.test(url)) throw new TypeError("url must be http:// or https://, without credentials");
    if (/\p{Cc}/u.test(token.trim())) throw new TypeError("token must not contain control characters");
    this.#url = url.replace(/\/+$/, "");
    if (token) this.#headers.set("Authorization", `Bearer ${token.trim()}`);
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
   * Returns the job's result, or throws JobFailed or WaitTimeout. The wait continues while the host restarts.
   * @param {JobRef} job
   * @param {{timeoutMs?: number}} [options]
   * @returns {Promise<any>}
   */
  async wait(job, { timeoutMs = 60_000 } = {}) {
    const record = await this.#poll((query) => path(job, "/wait", query), ["complete", "dead", "discarded"], timeoutMs, `job ${job.id}`);
    if (record.state !== "complete") throw new JobFailed(record);
    return record.result ?? null;
  }

  /**
   * Returns the workflow's id. Submitting a stored id again changes nothing.
   * @param {import("./workflow.js").Part} steps
   * @param {{id?: string, name?: string, timeoutMs?: number, retentionMs?: number}} [options]
   * @returns {Promise<string>}
   */
  async submitWorkflow(steps, { timeoutMs, retentionMs, ...rest } = {}) {
    const body = { timeout_ms: timeoutMs, retention_ms: retentionMs, ...rest, steps: stepsDocument(steps) };
    return (await this.#request("POST", "/workflows", body)).id;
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
   * @param {{name?: string, neededBy?: string, state?: string, process?: string, type?: string, results?: boolean, cursor?: string}} [query]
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
   * @param {import("./workflow.js").Part} steps
   */
  async addSteps(id, parent, steps) {
    await this.#request("POST", workflowPath(id, "/steps"), { parent, steps: stepsDocument(steps) });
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
    const request = { method, headers: this.#headers, body: content && stringify(content) };
    const signal = AbortSignal.timeout(method === "POST" && route.startsWith("/workflows") ? workflowChangeTimeoutMs : requestTimeoutMs);
    const { status, text } = await fetch(`${this.#url}/api/v1${route}`, { ...request, signal, redirect: "manual" })
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch((error) => {
        const cause = error.cause?.errors?.[0] ?? error.cause ?? error; // an AggregateError has no message
        throw new ApiError(0, { detail: `no response from ${this.#url}: ${cause}` });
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
 * @param {JobRef} job
 * @param {string} action
 * @param {Record<string, string>} [query]
 */
function path({ id, process }, action, query = {}) {
  if (!id) throw new TypeError("job must be an object with an id");
  return `/jobs/${encodeURIComponent(id)}${action}?${new URLSearchParams(process ? { ...query, process } : query)}`;
}

/**
 * @param {string} id
 * @param {string} action
 * @param {Record<string, unknown>} [query]
 */
function workflowPath(id, action, query = {}) {
  if (!id || typeof id !== "string") throw new TypeError("the workflow's id must be a string that is not empty");
  const pairs = Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]]));
  return `/workflows/${encodeURIComponent(id)}${action}?${new URLSearchParams(pairs)}`;
}
