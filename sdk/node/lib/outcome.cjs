// The errors with which a handler chooses a job's result.
"use strict";

/** Base of the errors that choose a job's result. */
class Outcome extends Error {
  status = "RETRY";

  /**
   * @param {string} [message]
   * @param {{delayMs?: number}} [options] for Retry and Defer, a positive delayMs replaces the retry policy's delay
   */
  constructor(message, { delayMs = 0 } = {}) {
    super(message);
    this.delayMs = delayMs;
  }
}

/** Runs the job again. This uses an attempt. */
class Retry extends Outcome {}

/** Runs the job again without using an attempt. */
class Defer extends Outcome {
  status = "DEFER";
}

/** Defer for a service that has asked for a pause. A circuit breaker holds all jobs of the key for the delay. */
class Hold extends Defer {}

/** Ends a run whose checkpoint is saved. The job continues at once in another run, without using an attempt. */
class Yielded extends Outcome {}

/** Makes the job a dead letter. */
class Fail extends Outcome {
  status = "FAIL";
}

/** Drops the job without a dead letter. */
class Discard extends Outcome {
  status = "DISCARD";
}

/** Calls a bulk handler again with each half of the jobs. For a single job, the result is that of the cause. */
class Split extends Error {
  name = "Split";

  /** @param {unknown} cause */
  constructor(cause) {
    super("split the jobs", { cause });
  }
}

exports.Defer = Defer;
exports.Discard = Discard;
exports.Fail = Fail;
exports.Hold = Hold;
exports.Outcome = Outcome;
exports.Retry = Retry;
exports.Split = Split;
exports.Yielded = Yielded;
