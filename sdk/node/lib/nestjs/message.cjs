// A BullMQ job as the host's envelope: the name is the job type, the data is the payload, and the options are in meta.
"use strict";
const { randomBytes } = require("node:crypto");
const { Envelope } = require("../envelope.cjs");

/** @import { JobsOptions } from "./options.cjs" */
/** @typedef {{jobId: string, jobType: string, payload: any, meta?: Record<string, any>}} Message */
/** @typedef {{id: string, token: string, body: string, level: string, delay: number, lifo: boolean, priority?: number, dedup?: string, dedupMs?: number}} Outgoing */

const levels = ["critical", "high", "medium", "normal", "low"];
// A host reads no job whose type or id is longer.
const maxNameBytes = 1024;

/**
 * Returns the host's level for no priority, followed by those of the queue's priorities. Jobs without
 * a priority run first, so they stay on the normal level only if one level below it is enough.
 * @param {number[]} priorities
 */
function levelsOf(priorities) {
  return levels.slice(-Math.max(priorities.length + 1, 2));
}

/**
 * @param {{id: string, name: string, data: unknown, opts: JobsOptions}} job
 * @param {string} queue
 * @param {number[]} priorities of the queue, in ascending order
 * @returns {Outgoing}
 */
function encodeMessage({ id, name, data, opts }, queue, priorities) {
  if (Buffer.byteLength(id) > maxNameBytes) throw new TypeError(`the jobId must have at most ${maxNameBytes} bytes: use its hash`);
  const json = JSON.stringify(data === undefined ? {} : data);
  if (opts.sizeLimit && Buffer.byteLength(json) > opts.sizeLimit) throw new Error(`the data of job ${name} exceeds its sizeLimit of ${opts.sizeLimit} bytes`);
  // A payload must be an object or an array.
  const isWrapped = !/^[[{]/.test(json);
  const payload = JSON.parse(isWrapped ? `{"value":${json}}` : json);
  const priority = opts.priority || undefined;
  // A priority that the queue does not list shares the level of the next greater one, or the last level.
  const rank = priority ? 1 + priorities.filter((listed) => listed < priority).length : 0;
  const level = levelsOf(priorities)[rank] ?? "low";
  const delayMs = remainingDelay(opts);
  const nameText = String(name ?? "");
  const isValidType = nameText !== "" && Buffer.byteLength(nameText) <= maxNameBytes;
  const meta = {
    bullQueue: queue,
    bullOptions: opts,
    bullName: isValidType ? undefined : nameText,
    bullWrapped: isWrapped || undefined,
    handlerAttempts: Math.ceil(opts.attempts || 1),
    removeOnComplete: opts.removeOnComplete === true || undefined,
    publishId: randomBytes(8).toString("hex"),
    priority: level === "normal" ? undefined : level,
  };
  const envelope = Envelope.forQueue({ type: isValidType ? nameText : "unnamed", payload, meta, delayMs }, queue, "Queue");
  // The constructor allows only the ids that suit every broker, but this queue is on Redis.
  envelope.id = id;
  const body = envelope.encode();
  const dedupMs = Math.ceil(opts.deduplication?.ttl ?? 0) || undefined;
  const lifo = Boolean(opts.lifo && !opts.priority);
  return { id, token: tokenOf({ jobId: id, meta }), body, level, delay: delayMs, lifo, priority, dedup: opts.deduplication?.id, dedupMs };
}

/** @param {JobsOptions} opts */
function remainingDelay({ delay, timestamp }) {
  if (!delay || delay < 0) return 0;
  const elapsed = timestamp ? Date.now() - timestamp : 0;
  return Math.max(Math.ceil(delay - elapsed), 0);
}

/**
 * Identifies one publish of an id. Retries and dead letters keep it.
 * @param {Pick<Message, "jobId" | "meta">} message
 */
function tokenOf({ jobId, meta }) {
  return `${jobId}:${meta?.publishId ?? meta?.trackingRev ?? ""}`;
}

exports.encodeMessage = encodeMessage;
exports.levels = levels;
exports.levelsOf = levelsOf;
exports.tokenOf = tokenOf;
