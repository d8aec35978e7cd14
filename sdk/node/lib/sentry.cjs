// Reports errors to Sentry's SDK if the application has set it up. The SDK publishes its state in
// a global, which reaches the application's own copy however it was installed or bundled.
"use strict";

/** @import { Job } from "./job.cjs" */

function sentryState() {
  const root = /** @type {any} */ (globalThis).__SENTRY__;
  return root?.[root.version];
}

function currentScope() {
  const state = sentryState();
  return state?.acs?.getCurrentScope() ?? state?.defaultCurrentScope;
}

/**
 * Keeps a job's tags, user and breadcrumbs apart from those of other jobs.
 * @template T
 * @param {() => T} runJob
 * @returns {T}
 */
function inSentryScope(runJob) {
  const scopes = sentryState()?.acs;
  return scopes?.withIsolationScope ? scopes.withIsolationScope(runJob) : runJob();
}

/**
 * The SDK ignores an error that it has seen before.
 * @param {unknown} error
 * @param {Job} job
 */
function reportToSentry(error, job) {
  const scope = currentScope();
  if (!scope?.getClient()) return;
  scope.captureException(error, {
    mechanism: { type: "goconsumer", handled: false },
    captureContext: { tags: { "job.type": job.type }, contexts: { job: { id: job.id, attempt: job.attempt } } },
  });
}

/** Waits for unsent events, for less time than the host gives a worker to exit. */
async function flushSentry() {
  await currentScope()?.getClient()?.flush(1500);
}

exports.flushSentry = flushSentry;
exports.inSentryScope = inSentryScope;
exports.reportToSentry = reportToSentry;
