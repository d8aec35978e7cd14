export { batch };
export { chain };
export { Steps };
export { stepsDocument };
export type When = "succeeded" | "always" | "failed" | "fallback" | "any" | "first";
export type Step = {
    name: string;
    type: string;
    payload?: object;
    needs?: string[];
    when?: When;
    /**
     * optional if exactly one process takes the type
     */
    process?: string;
    meta?: Record<string, unknown>;
    priority?: string | number;
    delayMs?: number;
    maxAttempts?: number;
};
export type SignalStep = {
    name: string;
    /**
     * the step fails timeoutMs after its needs have ended; by default it has no limit of its own
     */
    signal: {
        timeoutMs?: number;
    };
    needs?: string[];
    when?: When;
    type?: undefined;
};
export type Part = Step | SignalStep | Steps | Iterable<Step | SignalStep | Steps>;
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
declare class Steps {
    steps: (SignalStep | Step)[];
    first: string[];
    last: string[];
    /**
     * @param {(Step | SignalStep)[]} steps
     * @param {string[]} first
     * @param {string[]} last
     */
    constructor(steps: (Step | SignalStep)[], first: string[], last: string[]);
}
/**
 * Runs the parts side by side. An array of steps is a batch too.
 * @param {...Part} parts
 * @returns {Steps}
 */
declare function batch(...parts: Part[]): Steps;
/**
 * Runs the parts one after another. An empty part is passed over.
 * @param {...Part} parts
 * @returns {Steps}
 */
declare function chain(...parts: Part[]): Steps;
/**
 * Returns the JSON form of the steps. Unknown fields are passed on, so that the host rejects a misspelled one.
 * @param {Part} part
 * @param {Map<string, object>} [taken] names that are in use
 * @returns {Map<string, object>}
 */
declare function stepsDocument(part: Part, taken?: Map<string, object>): Map<string, object>;
