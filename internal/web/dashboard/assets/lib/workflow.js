// Facts about workflows that several pages show, and the loading of their steps.
import { duration, number } from "./format.js";
import { useResource } from "./live.js";
import { useRef } from "./view.js";

/** @import { Resource } from "./live.js" */
/** @import { StepCounts, StepState, Workflow } from "./types.js" */

/** The time between two reads of a workflow's steps, as a multiple of the response time. */
const pauseFactor = 10;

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

/** @param {StepCounts} counts */
export const describeCounts = (counts) => presentStates(counts).map((state) => `${number(counts[state])}\u00a0${state}`).join(", ");

/** @type {(from?: string, to?: string) => string} Without an end, it counts until now. */
export const elapsed = (from, to) => duration(from ? Math.max((to ? Date.parse(to) : Date.now()) - Date.parse(from), 0) / 1000 : null);

/**
 * Loads a route that may read every step of a workflow. It reloads less often the longer that takes,
 * and after the workflow's end only if its status changes.
 * @template T
 * @param {string} url
 * @param {Workflow} workflow
 * @returns {Resource<T>}
 */
export function useSteps(url, { state, counts, finished_at }) {
  const version = JSON.stringify([counts, finished_at]);
  const requested = useRef(version);
  /** @type {Resource<T>} */
  const resource = useResource(url, (ageMs, tookMs) => {
    const outdated = state === "running" || requested.current !== version || resource.error != null;
    if (!outdated || ageMs < pauseFactor * tookMs) return false;
    requested.current = version;
    return true;
  });
  return resource;
}
