// Facts about workflows that several pages show, and the loading of their steps.
import { duration, number } from "./format.js";
import { useResource } from "./resource.js";

/** @import { Resource } from "./resource.js" */
/** @import { StepCounts, StepState, Workflow } from "./types.js" */

/**
 * The colour of each state, in the order of a progress bar.
 * @type {Record<StepState, string>}
 */
export const tones = {
  succeeded: "green", failed: "red", cancelled: "amber", skipped: "muted", running: "blue", queued: "accent", awaiting: "accent", waiting: "muted",
};

export const stepStates = /** @type {StepState[]} */ (Object.keys(tones));

/**
 * Says when a step runs. The default condition has no text.
 * @type {Record<string, string | undefined>}
 */
export const conditions = { always: "always", failed: "on failure", fallback: "as a fallback", any: "after any branch", first: "at the first success" };

/** @param {{type: string, signal?: boolean}} step or a node of the graph */
export const typeOf = ({ type, signal }) => (signal ? "signal" : type);

/** @param {StepCounts} counts */
export const presentStates = (counts) => stepStates.filter((state) => counts[state] > 0);

/** @type {(counts: StepCounts, isHandled?: boolean) => string} isHandled covers all failures. */
export const describeCounts = (counts, isHandled) =>
  presentStates(counts).map((state) => `${number(counts[state])}\u00a0${isHandled && state === "failed" ? "handled" : state}`).join(", ");

/** @type {(from?: string, to?: string) => string} Without an end, it counts until now. */
export const elapsed = (from, to) => duration(from ? Math.max((to ? Date.parse(to) : Date.now()) - Date.parse(from), 0) / 1000 : null);

/**
 * Loads a route that may read every step of a workflow. After the workflow's end, it reloads only if the status changes.
 * @template T
 * @param {string} url
 * @param {Workflow} workflow
 * @returns {Resource<T>}
 */
export const useSteps = (url, { state, counts, finished_at }) =>
  useResource(url, { isCostly: true, everyMs: state === "running" ? 1000 : Infinity, version: JSON.stringify([counts, finished_at]) });
