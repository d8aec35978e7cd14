// Runs jobs without a host, for unit tests.
"use strict";
const { Call } = require("./call.cjs");
const { newId } = require("./envelope.cjs");
const { parse, stringify } = require("./json.cjs");
const { encodeReply } = require("./reply.cjs");

/** @import { Dispatcher } from "./dispatcher.cjs" */
/** @import { JobOutcome, TestJob } from "./worker.cjs" */

/**
 * Values pass through JSON, as they do between a host and a worker.
 * @param {Dispatcher} dispatcher
 * @param {TestJob[]} jobs
 * @param {AbortSignal} [signal]
 * @returns {Promise<JobOutcome[]>}
 */
async function runTrial(dispatcher, jobs, signal) {
  const envelopes = jobs.map(({ type, id = newId(), payload = {}, meta, attempt, maxAttempts, checkpoint }) => {
    if (!type) throw new TypeError("a job needs a type");
    return parse(stringify({ jobId: id, jobType: type, payload, meta, attempt, maxAttempts, checkpoint }), { keepOrder: true });
  });
  /** @type {Pick<JobOutcome, "logs" | "progress" | "retired">[]} */
  const reports = jobs.map(() => ({ logs: [], progress: [] }));
  const call = new Call({ run: 0, jobs: envelopes }, (message) => {
    const { index, log, progress, retire } = parse(stringify(message, { lenient: true }));
    if (log !== undefined) reports[index].logs.push(log);
    if (progress !== undefined) reports[index].progress.push(progress);
    if (retire !== undefined) reports[index].retired = retire;
  });
  const abort = () => call.abort(signal?.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener("abort", abort);
  const replies = await dispatcher.run(call);
  signal?.removeEventListener("abort", abort);
  const checkpoints = await Promise.all(call.jobs.map((job) => job.loadCheckpoint()));
  return replies.map((reply, index) => {
    const { retryAfterMs, log, ...members } = parse(`{${encodeReply(reply, call.jobs[index])}}`);
    if (log) reports[index].logs.push(log);
    const saved = checkpoints[index] === undefined ? {} : { checkpoint: checkpoints[index] };
    return { ...members, ...reports[index], ...saved, delayMs: retryAfterMs || undefined, thrown: reply.thrown, steps: reply.steps };
  });
}

exports.runTrial = runTrial;
