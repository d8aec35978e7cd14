// The steps of a workflow, and shorthands that connect them.
"use strict";

/** @typedef {"succeeded" | "always" | "failed" | "fallback" | "any" | "first"} When */

/**
 * A named job that is published once the steps that it needs have ended.
 * @typedef {object} Step
 * @property {string} name
 * @property {string} type
 * @property {object} [payload]
 * @property {string[]} [needs]
 * @property {When} [when]
 * @property {string} [process] optional if exactly one process takes the type
 * @property {Record<string, unknown>} [meta]
 * @property {string | number} [priority]
 * @property {number} [delayMs]
 * @property {number} [maxAttempts]
 */

/**
 * A step that runs no job, and waits for Client.signalWorkflow or rejectStep.
 * @typedef {object} SignalStep
 * @property {string} name
 * @property {{timeoutMs?: number}} signal the step fails timeoutMs after its needs have ended; by default it has no limit of its own
 * @property {string[]} [needs]
 * @property {When} [when]
 * @property {undefined} [type]
 */

/** @typedef {Step | SignalStep | Steps | Iterable<Step | SignalStep | Steps>} Part */

/** A chain or batch. first and last name the steps at its two ends. */
class Steps {
  /**
   * @param {(Step | SignalStep)[]} steps
   * @param {string[]} first
   * @param {string[]} last
   */
  constructor(steps, first, last) {
    this.steps = steps;
    this.first = first;
    this.last = last;
  }
}

/**
 * Runs the parts side by side. An array of steps is a batch too.
 * @param {...Part} parts
 * @returns {Steps}
 */
function batch(...parts) {
  return group(parts);
}

/**
 * Runs the parts one after another. An empty part is passed over.
 * @param {...Part} parts
 * @returns {Steps}
 */
function chain(...parts) {
  const result = new Steps([], [], []);
  for (const { steps, first, last } of parts.map(group)) {
    const heads = new Set(first);
    for (const step of steps) {
      result.steps.push(heads.has(step.name) ? { ...step, needs: [...new Set([...(step.needs ?? []), ...result.last])] } : step);
    }
    if (result.first.length === 0) result.first = first;
    if (last.length > 0) result.last = last;
  }
  return result;
}

/**
 * @param {Part | Part[]} part
 * @returns {Steps}
 */
function group(part) {
  if (part instanceof Steps) return part;
  if (typeof part !== "object" || part === null) throw new TypeError(`want a step, chain, batch or array, not ${part}`);
  if (Symbol.iterator in part) {
    const groups = Array.from(/** @type {Iterable<Part>} */ (part), group);
    return new Steps(groups.flatMap((g) => g.steps), groups.flatMap((g) => g.first), groups.flatMap((g) => g.last));
  }
  if (typeof part.name !== "string") throw new TypeError("a step needs a name");
  if (!Array.isArray(part.needs ?? [])) throw new TypeError(`step ${part.name}: needs must be an array of names`);
  return new Steps([part], [part.name], [part.name]);
}

/**
 * Returns the JSON form of the steps. Unknown fields are passed on, so that the host rejects a misspelled one.
 * @param {Part} part
 * @param {Map<string, object>} [taken] names that are in use
 * @returns {Map<string, object>}
 */
function stepsDocument(part, taken) {
  const document = new Map();
  for (const { name, ...members } of group(part).steps) {
    if (document.has(name) || taken?.has(name)) throw new TypeError(`two steps are named ${name}`);
    document.set(name, definitionOf(members));
  }
  return document;
}

/** @param {Partial<Step> & Pick<Partial<SignalStep>, "signal">} members */
function definitionOf({ delayMs, maxAttempts, ...rest }) {
  const definition = { delay_ms: delayMs, max_attempts: maxAttempts, ...rest };
  if (rest.signal?.timeoutMs === undefined) return definition;
  const { timeoutMs, ...unknown } = rest.signal;
  return { ...definition, signal: { timeout_ms: timeoutMs, ...unknown } };
}

exports.batch = batch;
exports.chain = chain;
exports.Steps = Steps;
exports.stepsDocument = stepsDocument;
