"use strict";
const { Checkpoint, yieldedJobs } = require("./checkpoint.cjs");
const { context } = require("./context.cjs");
const { entriesOf, parse, stringify } = require("./json.cjs");
const { Fail, Yielded } = require("./outcome.cjs");
const { stepsDocument } = require("./workflow.cjs");

/** @import { Client, StepStatus } from "./client.cjs" */
/** @import { Part } from "./workflow.cjs" */
/**
 * A signal step can have a sender, and the reason signal_rejected or signal_timeout.
 * @typedef {{state: StepStatus["state"], result?: any, error?: string, reason?: string, sender?: string}} NeededStep
 */
/** @typedef {{route: string, key?: string | {base64: string}, timestamp?: number, headers: Record<string, any>, properties: Record<string, any>, body?: string | null}} Origin */
/** @typedef {{load(): Promise<any>, save(value: unknown, wait: boolean, steps: Map<string, object>, skip?: string[]): Promise<void>}} SavedCheckpoint */

/**
 * One attempt at a job. `new Job({payload})` makes one for a unit test.
 * @template [Payload=any]
 */
class Job {
  #send;
  #call;
  #checkpoint;
  /** @type {SavedCheckpoint | undefined} */
  #saved;

  /**
   * @param {{payload: Payload, jobId?: string, jobType?: string, meta?: Record<string, unknown>, attempt?: number, maxAttempts?: number, origin?: Origin, checkpoint?: unknown}} envelope
   * @param {(message: object) => void} [send]
   * @param {{readonly signal: AbortSignal, checkpointOf?(job: Job, value: unknown): SavedCheckpoint}} [call]
   */
  constructor({ payload, jobId = "", jobType = "", meta = {}, attempt = 1, maxAttempts = 0, origin, checkpoint }, send = () => {}, call = new AbortController()) {
    this.payload = payload;
    this.id = jobId;
    this.type = jobType;
    this.meta = meta;
    this.attempt = attempt;
    /** The limit of attempts, or 0 if it is unknown. */
    this.maxAttempts = maxAttempts;
    /** The message of another program that the job was decoded from, if any. */
    this.origin = origin;
    /** The id of the job's workflow, or "" if the job is not a step. */
    this.workflowId = String(meta?.workflowId ?? "");
    /** The job's name in its workflow, or "" if the job is not a step. */
    this.stepName = String(meta?.workflowStep ?? "");
    /** @type {Map<string, object>} */
    this.addedSteps = new Map();
    /** @type {string[]} */
    this.skippedSteps = [];
    this.#send = send;
    this.#call = call;
    this.#checkpoint = checkpoint;
  }

  /**
   * Aborts when the job times out (with a TimeoutError), is cancelled or outlasts a shutdown (with an AbortError).
   * @returns {AbortSignal}
   */
  get signal() {
    return this.#call.signal;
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
   * Returns what the job has last saved, in this run or an earlier one, or undefined.
   * @returns {Promise<any>}
   */
  async loadCheckpoint() {
    return await this.#savedCheckpoint().load();
  }

  /**
   * Records how far the job has come, and restarts its time limit. null clears the checkpoint.
   * Await it, and let its errors pass: it throws Yielded if the job must continue in another run.
   * @param {unknown} value
   * @param {{wait?: boolean}} [options] wait returns only once the state store has the value
   * @returns {Promise<void>}
   */
  async saveCheckpoint(value, { wait = false } = {}) {
    try {
      await this.#savedCheckpoint().save(value, wait, this.addedSteps, this.skippedSteps);
    } catch (error) {
      if (error instanceof Yielded) yieldedJobs.add(this);
      throw error;
    }
  }

  /**
   * Asks the host to replace this worker once its running jobs have ended.
   * @param {string} [reason]
   */
  retire(reason = "") {
    this.#send({ retire: String(reason) });
  }

  /**
   * Returns the needed steps by name, in the order of the definition.
   * @param {Client} [client] reads those that did not fit into the job; without one that is a Fail
   * @returns {Promise<Map<string, NeededStep>>}
   */
  async neededSteps(client) {
    const steps = new Map(this.#needs());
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
   * @param {Client} [client] reads a step that the job does not hold
   * @returns {Promise<any>}
   */
  async stepResult(name, client) {
    const step = this.#needs().find(([needed]) => needed === name)?.[1] ?? (await client?.workflowSteps(this.workflowId, { name }).next())?.value;
    if (!step) throw new Fail(`the job does not hold step ${name}: need it, or pass a client`);
    if (step.state !== "succeeded") throw new Fail(`step ${name} has not succeeded: its state is ${step.state}`);
    return step.result ?? null;
  }

  /**
   * Adds steps to the job's workflow at the next checkpoint, or once the handler has returned.
   * @param {Part} steps
   */
  addSteps(steps) {
    if (!this.stepName) throw new Fail("only a step of a workflow can add steps");
    for (const [name, step] of parse(stringify([...stepsDocument(steps, this.addedSteps)]))) this.addedSteps.set(name, step);
  }

  /**
   * Skips steps that need this one, or that it adds, once the handler has returned.
   * @param {...string} names
   */
  skipSteps(...names) {
    if (!this.stepName) throw new Fail("only a step of a workflow can skip steps");
    if (names.some((name) => typeof name !== "string")) throw new TypeError("skipSteps takes each name as a string of its own");
    this.skippedSteps = [...new Set([...this.skippedSteps, ...names])];
  }

  #savedCheckpoint() {
    this.#saved ??= this.#call.checkpointOf?.(this, this.#checkpoint) ?? new Checkpoint(this.#checkpoint);
    return this.#saved;
  }

  /** @returns {[string, NeededStep][]} */
  #needs() {
    return entriesOf(/** @type {Record<string, NeededStep>} */ (this.meta.workflowNeeds ?? {}));
  }
}

/**
 * Returns the job whose handler or middleware has started the calling code, for example to add its id to a log record.
 * @returns {Job | undefined}
 */
function currentJob() {
  return context.getStore()?.job;
}

exports.currentJob = currentJob;
exports.Job = Job;
