"use strict";
const { Client, finishedStates, resultOf, timeChange } = require("./client.cjs");
const { Envelope, newId } = require("./envelope.cjs");
const { ApiError, WaitTimeout, WorkflowFailed } = require("./errors.cjs");
const { parse, stringify } = require("./json.cjs");
const { approval, rejection } = require("./signal.cjs");
const { stepsDocument } = require("./workflow.cjs");

/** @import { JobRecord, JobRef, NewJob, ScheduleStatus, SignalReceipt, StepState, WorkflowStatus } from "./client.cjs" */
/** @import { EndedBy } from "./errors.cjs" */
/** @import { Worker } from "./worker.cjs" */
/** @import { Part } from "./workflow.cjs" */

/** @typedef {{result?: any, reject?: string, sender?: string}} RecordedSignal */

const states = { SUCCESS: "complete", RETRY: "failed", DEFER: "delayed", FAIL: "dead", UNREGISTERED: "dead", DISCARD: "discarded" };

/** A Client for unit tests. It keeps jobs, workflows and schedules in memory, and contacts no host. */
class FakeClient extends Client {
  /**
   * The jobs with their ids, and with the payload as a handler would get it.
   * @type {(NewJob & {id: string, payload: any})[]}
   */
  published = [];
  /**
   * The steps of each workflow by its id. They do not run.
   * @type {Map<string, Map<string, any>>}
   */
  workflows = new Map();
  /**
   * The signals and rejections, by workflow id and step.
   * @type {Map<string, Map<string, RecordedSignal>>}
   */
  signals = new Map();
  /**
   * Set it to make every publish and signal fail.
   * @type {Error | undefined}
   */
  error;
  #worker;
  /** @type {Map<string, JobRecord>} */
  #jobs = new Map();
  /** @type {Map<string, WorkflowStatus>} */
  #workflows = new Map();
  /** @type {Map<string, ScheduleStatus>} */
  #schedules = new Map();

  /** @param {Worker} [worker] with one, wait runs one attempt at an unfinished job */
  constructor(worker) {
    super("http://fake.invalid");
    this.#worker = worker;
  }

  /** @type {Client["publish"]} @internal */
  async publish(job) {
    const [ref] = await this.publishBatch([job]);
    return ref;
  }

  /** @type {Client["publishBatch"]} @internal */
  async publishBatch(jobs) {
    const checked = Array.from(jobs, (job) => ({ job, envelope: new Envelope(job) }));
    if (this.error) throw this.error;
    return checked.map(({ job, envelope: { id, type, process = "", payload, meta, delayMs } }) => {
      this.published.push({ ...job, id, payload: parse(payload) });
      this.#jobs.set(id, { id, type, process, payload: parse(payload), meta, attempt: 0, state: delayMs > 0 ? "delayed" : "inactive" });
      return { id, process };
    });
  }

  /** @type {Client["get"]} @internal */
  async get(job) {
    return { ...find(this.#jobs, "job", job.id) };
  }

  /** @type {Client["cancel"]} @internal */
  async cancel(job) {
    Object.assign(this.#unfinished(job), { state: "discarded", reason: "cancelled" });
  }

  /** @type {Client["reschedule"]} @internal */
  async reschedule(job, time) {
    const { at, delay_ms: delayMs = 0 } = timeChange(time);
    const due = at ?? new Date(Date.now() + delayMs);
    Object.assign(this.#unfinished(job), { state: due > new Date() ? "delayed" : "inactive", run_at: due.toISOString() });
  }

  /** @type {Client["wait"]} @internal */
  async wait(job, _options) {
    const record = find(this.#jobs, "job", job.id);
    if (this.#worker && !finishedStates.includes(record.state)) {
      const { id, type, payload, meta } = record;
      const { status, result, error } = await this.#worker.runJob({ id, type, payload, meta, attempt: record.attempt + 1 });
      Object.assign(record, { state: states[status], result, error, attempt: record.attempt + (status === "DEFER" ? 0 : 1) });
    }
    if (!finishedStates.includes(record.state)) throw new WaitTimeout(`job ${job.id} is still ${record.state}`);
    return resultOf(record);
  }

  /** @type {Client["submitWorkflow"]} @internal */
  async submitWorkflow(steps, { id = newId(), name } = {}) {
    const document = copySteps(steps);
    if (this.error) throw this.error;
    if (!this.workflows.has(id)) {
      this.workflows.set(id, document);
      this.#workflows.set(id, { id, name, state: "running", counts: {} });
    }
    return id;
  }

  /** @type {Client["getWorkflow"]} @internal */
  async getWorkflow(id) {
    /** @type {Record<string, number>} */
    const counts = { waiting: 0 };
    for (const name of find(this.workflows, "workflow", id).keys()) {
      const { state } = this.#stepStatus(id, name);
      counts[state] = (counts[state] ?? 0) + 1;
    }
    return { ...find(this.#workflows, "workflow", id), counts };
  }

  /** @type {Client["waitWorkflow"]} @internal */
  async waitWorkflow(id, _options) {
    const status = await this.getWorkflow(id);
    throw status.state === "running" ? new WaitTimeout(`workflow ${id} is still running`) : new WorkflowFailed(status);
  }

  /** @type {Client["workflowSteps"]} @internal */
  async *workflowSteps(id, { name, neededBy, state, process, type } = {}) {
    const steps = find(this.workflows, "workflow", id);
    for (const [own, definition] of steps) {
      const step = { ...definition, name: own, ...this.#stepStatus(id, own) };
      const isNeeded = neededBy === undefined || steps.get(neededBy)?.needs?.includes(own);
      if (isNeeded && matches(step, { name, state, process, type })) yield step;
    }
  }

  /** @type {Client["addSteps"]} @internal */
  async addSteps(id, parent, steps) {
    const stored = find(this.workflows, "workflow", id);
    find(stored, "step", parent);
    for (const [name, step] of copySteps(steps, stored)) stored.set(name, step);
  }

  /** @type {Client["signalWorkflow"]} @internal */
  async signalWorkflow(id, step, options = {}) {
    return this.#signal(id, step, approval(options));
  }

  /** @type {Client["rejectStep"]} @internal */
  async rejectStep(id, step, reason, options = {}) {
    return this.#signal(id, step, rejection(reason, options));
  }

  /** @type {Client["cancelWorkflow"]} @internal */
  async cancelWorkflow(id, _options) {
    find(this.#workflows, "workflow", id).state = "cancelled";
    return await this.getWorkflow(id);
  }

  /** @type {Client["retryWorkflow"]} @internal */
  async retryWorkflow(id) {
    find(this.#workflows, "workflow", id).state = "running";
    for (const name of this.signals.get(id)?.keys() ?? []) {
      if (this.#stepStatus(id, name).state === "failed") this.signals.get(id)?.delete(name);
    }
    return await this.getWorkflow(id);
  }

  /** @type {Client["createSchedule"]} @internal */
  async createSchedule(schedule) {
    if (this.#schedules.has(schedule.name)) throw new ApiError(409, { detail: `schedule ${schedule.name} exists` });
    return await this.saveSchedule(schedule);
  }

  /** @type {Client["saveSchedule"]} @internal */
  async saveSchedule(schedule) {
    if (!schedule.cron === !schedule.every) throw new ApiError(400, { detail: "a schedule needs either cron or every" });
    const paused = this.#schedules.get(schedule.name)?.paused ?? false;
    this.#schedules.set(schedule.name, { ...parse(stringify(schedule)), source: "runtime", paused });
    return await this.getSchedule(schedule.name);
  }

  /** @type {Client["getSchedule"]} @internal */
  async getSchedule(name) {
    return { ...find(this.#schedules, "schedule", name) };
  }

  /** @type {Client["schedules"]} @internal */
  async *schedules(query = {}) {
    yield* [...this.#schedules.values()].filter((schedule) => matches(schedule, query));
  }

  /** @type {Client["pauseSchedule"]} @internal */
  async pauseSchedule(name) {
    find(this.#schedules, "schedule", name).paused = true;
    return await this.getSchedule(name);
  }

  /** @type {Client["resumeSchedule"]} @internal */
  async resumeSchedule(name) {
    find(this.#schedules, "schedule", name).paused = false;
    return await this.getSchedule(name);
  }

  /** @type {Client["runSchedule"]} @internal */
  async runSchedule(name) {
    const { type, process, payload, meta } = find(this.#schedules, "schedule", name);
    return await this.publish({ type, process, payload, meta });
  }

  /** @type {Client["deleteSchedule"]} @internal */
  async deleteSchedule(name) {
    find(this.#schedules, "schedule", name);
    this.#schedules.delete(name);
  }

  /**
   * @param {string} id
   * @param {string} name
   * @param {RecordedSignal} signal
   * @returns {SignalReceipt}
   */
  #signal(id, name, signal) {
    const sent = parse(stringify(signal));
    if (this.error) throw this.error;
    const step = find(find(this.workflows, "workflow", id), "step", name);
    if (!step.signal) throw new ApiError(400, { detail: `step ${name} runs a job, and waits for no signal` });
    const signals = this.signals.get(id) ?? new Map();
    const earlier = signals.get(name);
    if (earlier && contentOf(earlier) !== contentOf(sent)) throw lateSignal(name, earlier.reject ? "rejection" : "signal");
    if (this.#stepStatus(id, name).state === "cancelled") throw lateSignal(name, "cancellation");
    signals.set(name, earlier ?? sent);
    this.signals.set(id, signals);
    return { state: this.#stepStatus(id, name).state, repeated: earlier !== undefined };
  }

  /**
   * Only a signal step without needs ever gets beyond waiting.
   * @param {string} id
   * @param {string} name
   * @returns {{state: StepState, result?: any, error?: string, reason?: string, sender?: string}}
   */
  #stepStatus(id, name) {
    const step = find(this.workflows, "workflow", id).get(name);
    if (!step.signal) return { state: "waiting" };
    const signal = this.signals.get(id)?.get(name);
    const hasNeeds = step.needs?.length > 0;
    if (signal && !hasNeeds) {
      const { reject, ...members } = signal;
      return reject ? { state: "failed", error: reject, reason: "signal_rejected", ...members } : { state: "succeeded", ...members };
    }
    if (find(this.#workflows, "workflow", id).state === "cancelled") return { state: "cancelled" };
    return { state: hasNeeds ? "waiting" : "awaiting" };
  }

  /** @param {JobRef} job */
  #unfinished(job) {
    const record = find(this.#jobs, "job", job.id);
    if (finishedStates.includes(record.state)) throw new ApiError(409, { detail: `job ${job.id} is ${record.state}` });
    return record;
  }
}

/**
 * @template Value
 * @param {Map<string, Value>} map
 * @param {string} kind
 * @param {string} key
 */
function find(map, kind, key) {
  const value = map.get(key);
  if (value === undefined) throw new ApiError(404, { detail: `there is no ${kind} ${key}` });
  return value;
}

/**
 * @param {Record<string, unknown>} item
 * @param {Record<string, unknown>} filter
 */
function matches(item, filter) {
  return Object.entries(filter).every(([name, value]) => value === undefined || item[name] === value);
}

/**
 * @param {Part} steps
 * @param {Map<string, object>} [taken]
 * @returns {Map<string, object>}
 */
function copySteps(steps, taken) {
  return new Map(parse(stringify([...stepsDocument(steps, taken)])));
}

/**
 * Returns what a host compares to recognise a repeat.
 * @param {RecordedSignal} signal
 */
function contentOf({ result, reject }) {
  return stringify({ result, reject });
}

/**
 * @param {string} step
 * @param {EndedBy} endedBy
 */
function lateSignal(step, endedBy) {
  return new ApiError(409, { detail: `a ${endedBy} has ended the wait of ${step}`, errors: [{ location: "body.step", value: endedBy }] });
}

exports.FakeClient = FakeClient;
