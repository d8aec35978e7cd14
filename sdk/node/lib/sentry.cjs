// Reports errors to Sentry's SDK if the application has set it up. The SDK publishes its state in
// a global, which reaches the application's own copy however it was installed or bundled.
"use strict";

/** @import { Job } from "./job.cjs" */

function currentScope() {
  const root = /** @type {any} */ (globalThis).__SENTRY__;
  const carrier = root?.[root.version];
  return carrier?.acs?.getCurrentScope() ?? carrier?.defaultCurrentScope;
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
exports.reportToSentry = reportToSentry;
