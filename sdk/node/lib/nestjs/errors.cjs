// The errors with which a processor chooses what happens to its job.
"use strict";

/** Fails the job without further attempts. */
class UnrecoverableError extends Error {
  name = "UnrecoverableError";
}

/** Ends a run that has called moveToDelayed. This uses no attempt. */
class DelayedError extends Error {
  name = "DelayedError";
}

exports.DelayedError = DelayedError;
exports.UnrecoverableError = UnrecoverableError;
