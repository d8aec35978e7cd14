// The result of one attempt, and its form in the protocol.
"use strict";
const { inspect, types } = require("node:util");
const { stringify } = require("./json.cjs");

/** @import { Job } from "./job.cjs" */
/** @typedef {{status: string, result?: unknown, steps?: Map<string, object>, skip?: string[], error?: string, retryAfterMs?: number, hold?: true, continues?: true, thrown?: unknown}} Reply */

/**
 * Returns the members of a reply as JSON, without the braces.
 * @param {Reply} reply
 * @param {Job} job
 */
function encodeReply({ status, result, steps, skip, error, retryAfterMs, hold, continues }, job) {
  if (result === undefined && steps === undefined) return members({ status, skip, error, retryAfterMs, hold, continue: continues });
  try {
    return stringify({ status, result, steps, skip }, { lenient: true }).slice(1, -1);
  } catch (cause) {
    // The work is done, so it must not run again. Later steps of a workflow would miss the result.
    return members(job.stepName ? { status: "FAIL", error: `encode result: ${cause}` } : { status, log: `result dropped: ${cause}` });
  }
}

/** @param {object} object */
function members(object) {
  return JSON.stringify(object).slice(1, -1);
}

/**
 * Also recognises the errors of another realm, such as those of Node's own modules under Jest.
 * @param {unknown} value
 * @returns {value is Error}
 */
function isError(value) {
  return value instanceof Error || types.isNativeError(value);
}

/**
 * Returns the stack of an error and its causes. Other properties are left out, because
 * HTTP and database clients keep credentials in them.
 * @param {unknown} error
 * @returns {string}
 */
function describe(error, depth = 0) {
  if (!isError(error)) return typeof error === "string" ? error : inspect(error, { depth: 0 });
  const text = String(error.stack ?? error);
  // Node reports a failed connection to a name with several addresses as an AggregateError without a message.
  const cause = error.cause ?? (error instanceof AggregateError ? error.errors[0] : undefined);
  return cause && depth < 5 ? `${text}\nCaused by: ${describe(cause, depth + 1)}` : text;
}

exports.describe = describe;
exports.encodeReply = encodeReply;
exports.isError = isError;
