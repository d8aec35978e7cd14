// A new job as it is stored, for the publishers that work without a host.
"use strict";
const { randomBytes } = require("node:crypto");
const { parse, stringify } = require("./json.cjs");

/** @import { NewJob } from "./client.cjs" */

const maxIdBytes = 255;
const maxDelayMs = 100 * 365 * 24 * 3600 * 1000;
const highestOfLevel = { critical: -12.5, high: -7.5, medium: -2.5, normal: 5, low: Infinity };
const chunkJobs = 500;
const chunkBytes = 256 << 10;

/** A checked job. The constructor throws a TypeError for one that the REST API would refuse. */
class Envelope {
  /** @param {NewJob} job */
  constructor({ type, id, process, payload, meta, priority, delayMs, maxAttempts, ...unknown }) {
    const [misspelled] = Object.keys(unknown);
    if (misspelled) throw new TypeError(`a job has no option ${misspelled}`);
    if (typeof type !== "string" || type === "") throw new TypeError("a job needs a type");
    this.type = type;
    this.process = process;
    this.id = id === undefined || id === "" ? newId() : checkId(id);
    this.delayMs = checkCount("delayMs", delayMs ?? 0, maxDelayMs);
    this.maxAttempts = checkCount("maxAttempts", maxAttempts ?? 0, 2 ** 31 - 1);
    this.payload = stringify(payload ?? {});
    if (!/^[[{]/.test(this.payload)) throw new TypeError("the payload must encode to a JSON object or array");
    /** @type {Record<string, any>} */
    this.meta = parse(stringify(meta ?? {}));
    checkMeta(this.meta, this.delayMs);
    const chosen = priority ?? this.meta.priority;
    this.priority = levelOf(chosen ?? "normal");
    if (chosen !== undefined) this.meta.priority = this.priority;
  }

  /**
   * Returns the envelope of a job that goes to the queue of a process without a relay.
   * @param {NewJob} job
   * @param {string} process
   * @param {string} publisher is named in the error
   */
  static forQueue(job, process, publisher) {
    const envelope = new Envelope(job);
    if (job.process && job.process !== process) throw new TypeError(`this ${publisher} is for process ${process}, not ${job.process}`);
    if (job.id) envelope.meta.publishId ??= randomBytes(8).toString("hex"); // tracking and Redis's delay set must tell its publishes apart
    if (envelope.delayMs > 0) envelope.meta.dueAt = Date.now() + envelope.delayMs;
    return envelope;
  }

  encode() {
    const head = JSON.stringify({ v: 1, jobId: this.id, jobType: this.type });
    const now = Date.now();
    const created = { createdAt: Math.floor(now / 1000), createdAtUs: now * 1000 };
    const tail = stringify({ meta: this.meta, attempt: 1, maxAttempts: this.maxAttempts || undefined, ...created });
    return `${head.slice(0, -1)},"payload":${this.payload},${tail.slice(1)}`;
  }
}

function newId() {
  return `job_${new Date().toISOString().replace(/\D/g, "").slice(0, 14)}_${randomBytes(6).toString("hex")}`;
}

/** @param {unknown} id */
function checkId(id) {
  if (typeof id !== "string" || [".", "..", "/"].includes(id) || Buffer.byteLength(id) > maxIdBytes) {
    throw new TypeError(`the id must be a string of at most ${maxIdBytes} bytes that is usable as a URL path segment`);
  }
  return id;
}

/**
 * @param {string} name
 * @param {number} value
 * @param {number} max
 */
function checkCount(name, value, max) {
  if (!Number.isInteger(value) || value < 0 || value > max) throw new TypeError(`${name} must be an integer from 0 to ${max}, not ${value}`);
  return value;
}

/**
 * Refuses the members that a host would ignore or reject later.
 * @param {Record<string, any>} meta
 * @param {number} delayMs
 */
function checkMeta(meta, delayMs) {
  if (typeof meta !== "object" || Array.isArray(meta)) throw new TypeError("meta must be an object");
  const { timeoutMs, backoff, deadline, debounceKey, uniqueKey } = meta;
  if ("" in meta) throw new TypeError("a meta key is empty");
  if (timeoutMs !== undefined && !(Number(timeoutMs) > 0)) throw new TypeError("meta.timeoutMs must be a number of milliseconds");
  if (backoff !== undefined && !(["fixed", "linear", "exponential"].includes(backoff?.type) && typeof backoff.delay === "number" && backoff.delay >= 0)) {
    throw new TypeError('meta.backoff must be like {type: "fixed", delay: 1000}');
  }
  if (deadline !== undefined && millisecondsOf(deadline) <= Date.now() + delayMs) throw new TypeError("meta.deadline is before the job is due, so it would never run");
  if (debounceKey !== undefined && uniqueKey !== undefined) throw new TypeError("meta.debounceKey cannot be combined with meta.uniqueKey");
  if (debounceKey !== undefined && delayMs > 0) throw new TypeError("meta.debounceKey cannot be combined with delayMs");
}

/**
 * Reads a deadline as the host does. Numbers from 1998 to 2198 in seconds are seconds.
 * @param {unknown} time
 */
function millisecondsOf(time) {
  if (typeof time === "number" || typeof time === "bigint") return time >= 9e8 && time < 7.2e9 ? Number(time) * 1000 : Number(time);
  const parsed = typeof time === "string" && /^\d{4}-\d\d-\d\d[T ].*(Z|[+-]\d\d:\d\d)$/.test(time) ? Date.parse(time) : NaN;
  if (Number.isNaN(parsed)) throw new TypeError("meta.deadline must be a Date, or a time in Unix milliseconds");
  return parsed;
}

/** @param {unknown} priority */
function levelOf(priority) {
  const text = String(priority).toLowerCase();
  const number = /^[+-]?\d+(\.\d+)?$/.test(text) ? Number(text) : NaN;
  const level = Object.entries(highestOfLevel).find(([name, highest]) => name === text || number <= highest);
  if (!level) throw new TypeError(`priority must be critical, high, medium, normal, low or a number, not ${priority}`);
  return level[0];
}

/**
 * Divides jobs into parts that fit one statement or command.
 * @template {{body: string}} Item
 * @param {Item[]} items
 * @returns {Generator<Item[], void>}
 */
function* chunks(items) {
  /** @type {Item[]} */
  let chunk = [];
  let bytes = 0;
  for (const item of items) {
    const size = Buffer.byteLength(item.body);
    if (chunk.length === chunkJobs || (chunk.length > 0 && bytes + size > chunkBytes)) {
      yield chunk;
      chunk = [];
      bytes = 0;
    }
    chunk.push(item);
    bytes += size;
  }
  if (chunk.length > 0) yield chunk;
}

exports.chunks = chunks;
exports.Envelope = Envelope;
exports.newId = newId;
