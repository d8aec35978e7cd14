export type NeededStep = {
    state: string;
    result?: any;
    error?: string;
};
/** @typedef {{state: string, result?: any, error?: string}} NeededStep */
/** Base of the errors that choose a job's result. */
export declare class Outcome extends Error {
    delayMs: number;
    status: string;
    /**
     * @param {string} [message]
     * @param {{delayMs?: number}} [options] for Retry and Defer, a positive delayMs replaces the retry policy's delay
     */
    constructor(message?: string, { delayMs }?: {
        delayMs?: number;
    });
}
/** Runs the job again. This uses an attempt. */
export declare class Retry extends Outcome {
}
/** Runs the job again without using an attempt. */
export declare class Defer extends Outcome {
    status: string;
}
/** Makes the job a dead letter. */
export declare class Fail extends Outcome {
    status: string;
}
/** Drops the job without a dead letter. */
export declare class Discard extends Outcome {
    status: string;
}
/**
 * One attempt at a job. `new Job({payload})` makes one for a unit test.
 * @template [Payload=any]
 */
export declare class Job<Payload = any> {
    #private;
    payload: Payload;
    id: string;
    type: string;
    meta: Record<string, unknown>;
    attempt: number;
    /** The id of the job's workflow, or "" if the job is not a step. */
    workflowId: string;
    /** The job's name in its workflow, or "" if the job is not a step. */
    stepName: string;
    /** @type {Map<string, object>} */
    addedSteps: Map<string, object>;
    /**
     * @param {{payload: Payload, jobId?: string, jobType?: string, meta?: Record<string, unknown>, attempt?: number}} envelope
     * @param {(message: object) => void} [send]
     */
    constructor({ payload, jobId, jobType, meta, attempt }: {
        payload: Payload;
        jobId?: string;
        jobType?: string;
        meta?: Record<string, unknown>;
        attempt?: number;
    }, send?: (message: object) => void);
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
     * Returns the needed steps by name.
     * @param {import("./client.js").Client} [client] reads those that did not fit into the job; without one that is a Fail
     * @returns {Promise<Map<string, NeededStep>>}
     */
    neededSteps(client?: import("./client.js").Client): Promise<Map<string, NeededStep>>;
    /**
     * Returns the result of a step, or throws Fail if it has not succeeded.
     * @param {string} name
     * @param {import("./client.js").Client} [client] reads a step that the job does not hold
     * @returns {Promise<any>}
     */
    stepResult(name: string, client?: import("./client.js").Client): Promise<any>;
    /**
     * Adds steps to the job's workflow once the handler has returned.
     * @param {import("./workflow.js").Part} steps
     */
    addSteps(steps: import("./workflow.js").Part): void;
}
/** Runs one job at a time. A handler's return value, awaited, is the job's result. */
export declare class Worker {
    #private;
    /**
     * Registers the handler for a job type, or a pattern with *.
     * @template [Payload=any]
     * @param {string} pattern
     * @param {(job: Job<Payload>) => unknown} handler
     */
    handle<Payload = any>(pattern: string, handler: (job: Job<Payload>) => unknown): void;
    /**
     * Gives an error class a result other than Retry. The first match wins.
     * @param {new (...args: never[]) => Error} type
     * @param {typeof Outcome} outcome
     */
    mapError(type: new (...args: never[]) => Error, outcome: typeof Outcome): void;
    /** Runs jobs until the host stops the worker. */
    run(): Promise<void>;
}
