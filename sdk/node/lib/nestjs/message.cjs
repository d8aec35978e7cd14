// A BullMQ job as the host's envelope: the name is the job type, the data is the payload, and the options are in meta.
"use strict";
const { randomBytes } = require("node:crypto");
const { Envelope } = require("../envelope.cjs");

/** @import { JobsOptions } from "./options.cjs" */
/** @typedef {{jobId: string, jobType: string, payload: any, meta?: Record<string, any>}} Message */
/** @typedef {{id: string, token: string, body: string, level: string, delay: number, lifo: boolean, priority?: number, dedup?: string, dedupMs?: number}} Outgoing */

const levels = ["critical", "high", "medium", "normal", "low"];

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
  const json = JSON.stringify(data === undefined ? {} : data);
  if (opts.sizeLimit && Buffer.byteLength(json) > opts.sizeLimit) throw new Error(`the data of job ${name} exceeds its sizeLimit of ${opts.sizeLimit} bytes`);
  // A payload must be an object or an array.
  const isWrapped = !/^[[{]/.test(json);
  const payload = JSON.parse(isWrapped ? `{"value":${json}}` : json);
  const priority = opts.priority || undefined;
  // A priority that the queue does not list shares the level of the next greater one, or the last level.
  const rank = priority ? 1 + priorities.filter((listed) => listed < priority).length : 0;
  const level = levelsOf(priorities)[rank] ?? "low";
  const delayMs = Math.max(Math.ceil(opts.delay ?? 0), 0);
  const meta = {
    bullQueue: queue,
    bullOptions: opts,
    bullWrapped: isWrapped || undefined,
    removeOnComplete: opts.removeOnComplete === true || undefined,
    publishId: randomBytes(8).toString("hex"),
    priority: level === "normal" ? undefined : level,
  };
  const body = Envelope.forQueue({ id, type: name, payload, meta, delayMs }, queue, "Queue").encode();
  const dedupMs = Math.ceil(opts.deduplication?.ttl ?? 0) || undefined;
  const lifo = Boolean(opts.lifo && !opts.priority);
  return { id, token: tokenOf({ jobId: id, meta }), body, level, delay: delayMs, lifo, priority, dedup: opts.deduplication?.id, dedupMs };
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
