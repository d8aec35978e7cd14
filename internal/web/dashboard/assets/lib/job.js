// Facts about jobs that several pages show.

/** @import { Job } from "./types.js" */

/**
 * The API's states, with the words that all pages use for them.
 * @type {Record<string, {label: string, meaning: string} | undefined>}
 */
export const states = {
  inactive: { label: "Ready", meaning: "Waiting for a worker." },
  active: { label: "Running", meaning: "Running now." },
  delayed: { label: "Delayed", meaning: "Not due yet." },
  failed: { label: "Retrying", meaning: "The last attempt failed and a retry is scheduled." },
  dead: { label: "Dead", meaning: "Failed permanently." },
  complete: { label: "Completed", meaning: "Finished successfully." },
  discarded: { label: "Discarded", meaning: "Cancelled, expired or discarded by a handler." },
};

/** @param {string} state */
export const stateLabel = (state) => states[state]?.label ?? state;

export const priorities = new Map([[-15, "critical"], [-10, "high"], [-5, "medium"], [0, "normal"], [10, "low"]]);

/** @param {Job} job */
export const isFinished = (job) => ["complete", "dead", "discarded"].includes(job.state);

/** @param {Job} job */
export const isScheduled = (job) => job.state === "delayed" || job.state === "failed";

/** @param {Job} job */
export const isWaiting = (job) => job.state === "inactive" || isScheduled(job);

/** @param {Job} job */
export const attemptCount = (job) => (job.max_attempts ? `${job.attempt} of ${job.max_attempts}` : String(job.attempt));
