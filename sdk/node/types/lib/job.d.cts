export { currentJob };
export { Job };
import type { Client, StepStatus } from "./client.cjs";
import type { Part } from "./workflow.cjs";
export type NeededStep = {
    state: StepStatus["state"];
    result?: any;
    error?: string;
    reason?: string;
    sender?: string;
};
export type Origin = {
    route: string;
    key?: string | {
        base64: string;
    };
    timestamp?: number;
    headers: Record<string, any>;
    properties: Record<string, any>;
    body?: string | null;
};
export type SavedCheckpoint = {
    load(): Promise<any>;
    save(value: unknown, wait: boolean, steps: Map<string, object>, skip?: string[]): Promise<void>;
};
/** @import { Client, StepStatus } from "./client.cjs" */
/** @import { Part } from "./workflow.cjs" */
/**
 * A signal step can have a sender, and the reason signal_rejected or signal_timeout.
 * @typedef {{state: StepStatus["state"], result?: any, error?: string, reason?: string, sender?: string}} NeededStep
 */
/** @typedef {{route: string, key?: string | {base64: string}, timestamp?: number, headers: Record<string, any>, properties: Record<string, any>, body?: string | null}} Origin */
/** @typedef {{load(): Promise<any>, save(value: unknown, wait: boolean, steps: Map<string, object>, skip?: string[]): Promise<void>}} SavedCheckpoint */
/**
 * One attempt at a job. `new Job({payload})` makes one for a unit test.
 * @template [Payload=any]
 */
declare class Job<Payload = any> {
    #private;
    payload: Payload;
    id: string;
    type: string;
    meta: Record<string, unknown>;
    attempt: number;
    /** The limit of attempts, or 0 if it is unknown. */
    maxAttempts: number;
    /** The message of another program that the job was decoded from, if any. */
    origin: Origin | undefined;
    /** The id of the job's workflow, or "" if the job is not a step. */
    workflowId: string;
    /** The job's name in its workflow, or "" if the job is not a step. */
    stepName: string;
    /** @type {Map<string, object>} */
    addedSteps: Map<string, object>;
    /** @type {string[]} */
    skippedSteps: string[];
    /**
     * @param {{payload: Payload, jobId?: string, jobType?: string, meta?: Record<string, unknown>, attempt?: number, maxAttempts?: number, origin?: Origin, checkpoint?: unknown}} envelope
     * @param {(message: object) => void} [send]
     * @param {{readonly signal: AbortSignal, checkpointOf?(job: Job, value: unknown): SavedCheckpoint}} [call]
     */
    constructor({ payload, jobId, jobType, meta, attempt, maxAttempts, origin, checkpoint }: {
        payload: Payload;
        jobId?: string;
        jobType?: string;
        meta?: Record<string, unknown>;
        attempt?: number;
        maxAttempts?: number;
        origin?: Origin;
        checkpoint?: unknown;
    }, send?: (message: object) => void, call?: {
        readonly signal: AbortSignal;
        checkpointOf?(job: Job, value: unknown): SavedCheckpoint;
    });
    /**
     * Aborts when the job times out (with a TimeoutError), is cancelled or outlasts a shutdown (with an AbortError).
     * @returns {AbortSignal}
     */
    get signal(): AbortSignal;
    /**
     * Reports progress, which restarts the job's time limit.
     * @param {number} done
     * @param {number} total
     * @param {unknown} [data]
     */
    progress(done: number, total: number, data?: unknown): void;
    /**
     * Adds a line to the job's tracked log.
     * @param {string} text
     */
    log(text: string): void;
    /**
     * Returns what the job has last saved, in this run or an earlier one, or undefined.
     * @returns {Promise<any>}
     */
    loadCheckpoint(): Promise<any>;
    /**
     * Records how far the job has come, and restarts its time limit. null clears the checkpoint.
     * Await it, and let its errors pass: it throws Yielded if the job must continue in another run.
     * @param {unknown} value
     * @param {{wait?: boolean}} [options] wait returns only once the state store has the value
     * @returns {Promise<void>}
     */
    saveCheckpoint(value: unknown, { wait }?: {
        wait?: boolean;
    }): Promise<void>;
    /**
     * Asks the host to replace this worker once its running jobs have ended.
     * @param {string} [reason]
     */
    retire(reason?: string): void;
    /**
     * Returns the needed steps by name, in the order of the definition.
     * @param {Client} [client] reads those that did not fit into the job; without one that is a Fail
     * @returns {Promise<Map<string, NeededStep>>}
     */
    neededSteps(client?: Client): Promise<Map<string, NeededStep>>;
    /**
     * Returns the result of a step, or throws Fail if it has not succeeded.
     * @param {string} name
     * @param {Client} [client] reads a step that the job does not hold
     * @returns {Promise<any>}
     */
    stepResult(name: string, client?: Client): Promise<any>;
    /**
     * Adds steps to the job's workflow at the next checkpoint, or once the handler has returned.
     * @param {Part} steps
     */
    addSteps(steps: Part): void;
    /**
     * Skips steps that need this one, or that it adds, once the handler has returned.
     * @param {...string} names
     */
    skipSteps(...names: string[]): void;
}
/**
 * Returns the job whose handler or middleware has started the calling code, for example to add its id to a log record.
 * @returns {Job | undefined}
 */
declare function currentJob(): Job | undefined;
