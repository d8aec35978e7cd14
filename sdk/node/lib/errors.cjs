// The errors of publishing, waiting and checkpoints.
"use strict";

/** @import { JobRecord, JobRef, WorkflowStatus } from "./client.cjs" */

/** @typedef {"signal" | "rejection" | "timeout" | "cancellation" | "skip"} EndedBy */

/** A failed request. */
class ApiError extends Error {
  name = "ApiError";

  /**
   * @param {number} status the HTTP status, or 0 without a response
   * @param {{type?: string, detail?: string, errors?: {location?: string, value?: string}[]}} [problem]
   */
  constructor(status, problem) {
    super(problem?.detail ?? `unexpected HTTP ${status} response`);
    this.status = status;
    /** After a publish: whether the job may have been stored. */
    this.unconfirmed = (status < 300 || status >= 500) && problem?.type !== "urn:consumer:not-stored";
    const conflict = status === 409 ? problem?.errors?.[0] : undefined;
    const isSignal = conflict?.location === "body.step";
    /** The id of the job that holds the new job's uniqueKey. */
    this.duplicateOf = isSignal ? undefined : conflict?.value;
    /** What came before a refused signal. */
    this.endedBy = isSignal ? /** @type {EndedBy} */ (conflict.value) : undefined;
  }
}

/** Part of a batch failed. */
class BatchError extends Error {
  name = "BatchError";

  /** @param {(JobRef | ApiError)[]} results one entry per job, in order */
  constructor(results) {
    const errors = results.filter((result) => result instanceof ApiError);
    super(`${errors.length} of ${results.length} jobs failed: ${errors[0].message}`);
    this.results = results;
  }
}

/** The awaited job is dead or was discarded. */
class JobFailed extends Error {
  name = "JobFailed";

  /** @param {JobRecord} job */
  constructor(job) {
    super(`job ${job.id} is ${job.state}: ${job.error ?? job.reason ?? ""}`);
    this.job = job;
  }
}

/** The awaited job has completed, but its result could not be stored. */
class ResultNotStored extends Error {
  name = "ResultNotStored";

  /** @param {JobRecord} job */
  constructor(job) {
    super(`job ${job.id} is complete without a stored result: ${job.error}`);
    this.job = job;
  }
}

/** The awaited workflow has failed or was cancelled. */
class WorkflowFailed extends Error {
  name = "WorkflowFailed";

  /** @param {WorkflowStatus} workflow */
  constructor(workflow) {
    super(`workflow ${workflow.id} ended as ${workflow.state}: ${workflow.error ?? ""}`);
    this.workflow = workflow;
  }
}

/** The awaited job or workflow has not finished in time. It is not cancelled. */
class WaitTimeout extends Error {
  name = "WaitTimeout";
}

/** A checkpoint was refused, for example for its size. */
class CheckpointError extends Error {
  name = "CheckpointError";
}

exports.ApiError = ApiError;
exports.BatchError = BatchError;
exports.CheckpointError = CheckpointError;
exports.JobFailed = JobFailed;
exports.ResultNotStored = ResultNotStored;
exports.WaitTimeout = WaitTimeout;
exports.WorkflowFailed = WorkflowFailed;
