// A resident worker that runs the jobs that its host sends.
import { inspect } from "node:util";
import { openChannel } from "./channel.js";
import { parse, stringify } from "./json.js";
import { stepsDocument } from "./workflow.js";

/** @typedef {{state: string, result?: any, error?: string}} NeededStep */

/** Base of the errors that choose a job's result. */
export class Outcome extends Error {
  status = "RETRY";

  /**
   * @param {string} [message]
   * @param {{delayMs?: number}} [options] for Retry and Defer, a positive delayMs replaces the retry policy's delay
   */
  constructor(message, { delayMs = 0 } = {}) {
    super(message);
    this.delayMs = delayMs;
  }
}

/** Runs the job again. This uses an attempt. */
export class Retry extends Outcome {}

/** Runs the job again without using an attempt. */
export class Defer extends Outcome {
  status = "DEFER";
}

/** Makes the job a dead letter. */
export class Fail extends Outcome {
  status = "FAIL";
}

/** Drops the job without a dead letter. */
export class Discard extends Outcome {
  status = "DISCARD";
}

/**
 * One attempt at a job. `new Job({payload})` makes one for a unit test.
 * @template [Payload=any]
 */
export class Job {
  #send;

  /**
   * @param {{payload: Payload, jobId?: string, jobType?: string, meta?: Record<string, unknown>, attempt?: number}} envelope
   * @param {(message: object) => void} [send]
   */
  constructor({ payload, jobId = "", jobType = "", meta = {}, attempt = 1 }, send = () => {}) {
    this.payload = payload;
    this.id = jobId;
    this.type = jobType;
    this.meta = meta;
    this.attempt = attempt;
    /** The id of the job's workflow, or "" if the job is not a step. */
    this.workflowId = String(meta?.workflowId ?? "");
    /** The job's name in its workflow, or "" if the job is not a step. */
    this.stepName = String(meta?.workflowStep ?? "");
    /** @type {Map<string, object>} */
    this.addedSteps = new Map();
    this.#send = send;
  }

  /**
   * Reports progress, which restarts the job's time limit.
   * @param {number} done
   * @param {number} total
   * @param {unknown} [data]
   */
  progress(done, total, data) {
    this.#send({ progress: { done, total, data } });
  }

  /**
   * Adds a line to the job's tracked log.
   * @param {string} text
   */
  log(text) {
    this.#send({ log: text });
  }

  /**
   * Returns the needed steps by name.
   * @param {import("./client.js").Client} [client] reads those that did not fit into the job; without one that is a Fail
   * @returns {Promise<Map<string, NeededStep>>}
   */
  async neededSteps(client) {
    const steps = new Map(Object.entries(this.#needs));
    if (this.meta.workflowNeedsNext) {
      if (!client) throw new Fail("the job holds only some of its needed steps: pass a client");
      const query = { neededBy: this.stepName, cursor: String(this.meta.workflowNeedsNext) };
      for await (const step of client.workflowSteps(this.workflowId, query)) steps.set(step.name, step);
    }
    return steps;
  }

  /**
   * Returns the result of a step, or throws Fail if it has not succeeded.
   * @param {string} name
   * @param {import("./client.js").Client} [client] reads a step that the job does not hold
   * @returns {Promise<any>}
   */
  async stepResult(name, client) {
    const step = Object.hasOwn(this.#needs, name) ? this.#needs[name] : (await client?.workflowSteps(this.workflowId, { name }).next())?.value;
    if (!step) throw new Fail(`the job does not hold step ${name}: need it, or pass a client`);
    if (step.state !== "succeeded") throw new Fail(`step ${name} has not succeeded: its state is ${step.state}`);
    return step.result ?? null;
  }

  /**
   * Adds steps to the job's workflow once the handler has returned.
   * @param {import("./workflow.js").Part} steps
   */
  addSteps(steps) {
    if (!this.stepName) throw new Fail("only a step of a workflow can add steps");
    for (const [name, step] of parse(stringify([...stepsDocument(steps, this.addedSteps)]))) this.addedSteps.set(name, step);
  }

  get #needs() {
    return /** @type {Record<string, NeededStep>} */ (this.meta.workflowNeeds ?? {});
  }
}

/** Runs one job at a time. A handler's return value, awaited, is the job's result. */
export class Worker {
  /** @type {{pattern: string, rank: number, regexp: RegExp, handler: (job: Job) => unknown}[]} */
  #routes = [];
  /** @type {{type: Function, status: string}[]} */
  #errors = [];

  /**
   * Registers the handler for a job type, or a pattern with *.
   * @template [Payload=any]
   * @param {string} pattern
   * @param {(job: Job<Payload>) => unknown} handler
   */
  handle(pattern, handler) {
    if (this.#routes.some((route) => route.pattern === pattern)) throw new Error(`${pattern} already has a handler`);
    const source = pattern.replace(/[^\w*]/g, "\\$&").replaceAll("*", ".*");
    // The exact type wins, then the longest text before the first *.
    const rank = pattern.includes("*") ? pattern.indexOf("*") : Number.MAX_SAFE_INTEGER;
    this.#routes.push({ pattern, rank, regexp: new RegExp(`^${source}$`, "s"), handler });
    this.#routes.sort((a, b) => b.rank - a.rank);
  }

  /**
   * Gives an error class a result other than Retry. The first match wins.
   * @param {new (...args: never[]) => Error} type
   * @param {typeof Outcome} outcome
   */
  mapError(type, outcome) {
    this.#errors.push({ type, status: new outcome().status });
  }

  /** Runs jobs until the host stops the worker. */
  async run() {
    const channel = openChannel();
    for await (const line of channel.lines) {
      if (line.trim() === "") continue;
      let envelope;
      try {
        envelope = parse(line);
      } catch (error) {
        // The job is valid JSON, but nested too deeply for a reviver.
        channel.send({ jobId: JSON.parse(line).jobId, status: "FAIL", error: `decode job: ${error}` });
        continue;
      }
      /** @param {object} message */
      const send = (message) => channel.send({ jobId: envelope.jobId, ...message });
      const job = new Job(envelope, send);
      const reply = await this.#call(job);
      try {
        send(reply);
      } catch (error) {
        // The work is done, so it must not run again. Later steps of a workflow would miss the result.
        send(job.stepName ? { status: "FAIL", error: `encode result: ${error}` } : { status: reply.status, log: `result dropped: ${error}` });
      }
    }
  }

  /** @param {Job} job */
  async #call(job) {
    try {
      const route = this.#routes.find(({ regexp }) => regexp.test(job.type));
      if (!route) throw new Fail(`the worker has no handler for job type ${job.type}`);
      const result = await route.handler(job);
      return { status: "SUCCESS", result, steps: job.addedSteps.size > 0 ? job.addedSteps : undefined };
    } catch (error) {
      if (error instanceof Outcome) return { status: error.status, error: error.message, retryAfterMs: error.delayMs };
      const status = this.#errors.find(({ type }) => error instanceof type)?.status ?? "RETRY";
      return { status, error: describe(error) };
    }
  }
}

/**
 * Returns the stack of an error and its causes. Other properties are left out, because
 * HTTP and database clients keep credentials in them.
 * @param {unknown} error
 * @returns {string}
 */
function describe(error, depth = 0) {
  if (!(error instanceof Error)) return typeof error === "string" ? error : inspect(error, { depth: 0 });
  const text = error.stack ?? String(error);
  // Node reports a failed connection to a name with several addresses as an AggregateError without a message.
  const cause = error.cause ?? (error instanceof AggregateError ? error.errors[0] : undefined);
  return cause && depth < 5 ? `${text}\nCaused by: ${describe(cause, depth + 1)}` : text;
}
