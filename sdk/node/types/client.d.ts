export type NewJob = {
    type: string;
    payload?: object;
    /**
     * optional if exactly one process takes the type
     */
    process?: string;
    id?: string;
    meta?: Record<string, unknown>;
    priority?: string | number;
    delayMs?: number;
    maxAttempts?: number;
};
export type JobRef = {
    id: string;
    process?: string;
};
export type JobRecord = {
    id: string;
    process: string;
    state: string;
    [field: string]: any;
};
export type WorkflowStatus = {
    id: string;
    state: string;
    error?: string;
    counts: Record<string, number>;
    [field: string]: any;
};
export type StepStatus = {
    name: string;
    state: string;
    result?: any;
    error?: string;
    [field: string]: any;
};
/**
 * @typedef {object} NewJob
 * @property {string} type
 * @property {object} [payload]
 * @property {string} [process] optional if exactly one process takes the type
 * @property {string} [id]
 * @property {Record<string, unknown>} [meta]
 * @property {string | number} [priority]
 * @property {number} [delayMs]
 * @property {number} [maxAttempts]
 */
/** @typedef {{id: string, process?: string}} JobRef */
/** @typedef {{id: string, process: string, state: string, [field: string]: any}} JobRecord */
/** @typedef {{id: string, state: string, error?: string, counts: Record<string, number>, [field: string]: any}} WorkflowStatus */
/** @typedef {{name: string, state: string, result?: any, error?: string, [field: string]: any}} StepStatus */
/** A failed request. */
export declare class ApiError extends Error {
    status: number;
    /** The id of the job that holds the new job's uniqueKey. */
    duplicateOf: string | undefined;
    name: string;
    /**
     * @param {number} status the HTTP status, or 0 without a response
     * @param {{detail?: string, errors?: {value?: string}[]}} [problem]
     */
    constructor(status: number, problem?: {
        detail?: string;
        errors?: {
            value?: string;
        }[];
    });
}
/** Part of a batch failed. */
export declare class BatchError extends Error {
    results: (ApiError | JobRef)[];
    name: string;
    /** @param {(JobRef | ApiError)[]} results one entry per job, in order */
    constructor(results: (JobRef | ApiError)[]);
}
/** The awaited job is dead or was discarded. */
export declare class JobFailed extends Error {
    job: JobRecord;
    name: string;
    /** @param {JobRecord} job */
    constructor(job: JobRecord);
}
/** The awaited workflow has failed or was cancelled. */
export declare class WorkflowFailed extends Error {
    workflow: WorkflowStatus;
    name: string;
    /** @param {WorkflowStatus} workflow */
    constructor(workflow: WorkflowStatus);
}
/** The awaited job or workflow has not finished in time. It is not cancelled. */
export declare class WaitTimeout extends Error {
    name: string;
}
/** Publishes and controls jobs and workflows. */
export declare class Client {
    #private;
    /**
     * @param {string} url of the admin server, such as http://127.0.0.1:9090
     * @param {string} [token]
     */
    constructor(url: string, token?: string);
    /**
     * Resolves once the broker has confirmed the job. Failures are not retried.
     * @param {NewJob} job
     * @returns {Promise<JobRef>}
     */
    publish(job: NewJob): Promise<JobRef>;
    /**
     * Publishes up to 1,000 jobs in one request. Throws BatchError if some fail.
     * @param {Iterable<NewJob>} jobs
     * @returns {Promise<JobRef[]>}
     */
    publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>;
    /**
     * Returns the job's tracking record.
     * @param {JobRef} job
     * @returns {Promise<JobRecord>}
     */
    get(job: JobRef): Promise<JobRecord>;
    /**
     * Cancels a waiting or running job.
     * @param {JobRef} job
     */
    cancel(job: JobRef): Promise<void>;
    /**
     * Returns the job's result, or throws JobFailed or WaitTimeout. The wait continues while the host restarts.
     * @param {JobRef} job
     * @param {{timeoutMs?: number}} [options]
     * @returns {Promise<any>}
     */
    wait(job: JobRef, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<any>;
    /**
     * Returns the workflow's id. Submitting a stored id again changes nothing.
     * @param {import("./workflow.js").Part} steps
     * @param {{id?: string, name?: string, timeoutMs?: number, retentionMs?: number}} [options]
     * @returns {Promise<string>}
     */
    submitWorkflow(steps: import("./workflow.js").Part, { timeoutMs, retentionMs, ...rest }?: {
        id?: string;
        name?: string;
        timeoutMs?: number;
        retentionMs?: number;
    }): Promise<string>;
    /**
     * Returns the workflow's status.
     * @param {string} id
     * @returns {Promise<WorkflowStatus>}
     */
    getWorkflow(id: string): Promise<WorkflowStatus>;
    /**
     * Returns the status after success, or throws WorkflowFailed or WaitTimeout.
     * @param {string} id
     * @param {{timeoutMs?: number}} [options]
     * @returns {Promise<WorkflowStatus>}
     */
    waitWorkflow(id: string, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<WorkflowStatus>;
    /**
     * Yields the matching steps, reading a page at a time.
     * @param {string} id
     * @param {{name?: string, neededBy?: string, state?: string, process?: string, type?: string, results?: boolean, cursor?: string}} [query]
     * @returns {AsyncGenerator<StepStatus, void>}
     */
    workflowSteps(id: string, { neededBy, results, cursor, ...rest }?: {
        name?: string;
        neededBy?: string;
        state?: string;
        process?: string;
        type?: string;
        results?: boolean;
        cursor?: string;
    }): AsyncGenerator<StepStatus, void>;
    /**
     * Adds steps on behalf of the running step named parent.
     * @param {string} id
     * @param {string} parent
     * @param {import("./workflow.js").Part} steps
     */
    addSteps(id: string, parent: string, steps: import("./workflow.js").Part): Promise<void>;
    /**
     * Cancels a running workflow.
     * @param {string} id
     * @param {{force?: boolean}} [options] force also cancels always and failed steps
     * @returns {Promise<WorkflowStatus>}
     */
    cancelWorkflow(id: string, options?: {
        force?: boolean;
    }): Promise<WorkflowStatus>;
    /**
     * Runs the failed and cancelled steps again.
     * @param {string} id
     * @returns {Promise<WorkflowStatus>}
     */
    retryWorkflow(id: string): Promise<WorkflowStatus>;
}
