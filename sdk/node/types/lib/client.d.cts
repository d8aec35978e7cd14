export { Client };
export { finishedStates };
export { resultOf };
export { timeChange };
import type { Part } from "./workflow.cjs";
declare const finishedStates: string[];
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
export type StepState = "waiting" | "awaiting" | "queued" | "running" | "succeeded" | "failed" | "skipped" | "cancelled";
export type StepStatus = {
    name: string;
    state: StepState | (string & {});
    result?: any;
    error?: string;
    reason?: string;
    sender?: string;
    [field: string]: any;
};
export type SignalReceipt = {
    /**
     * a waiting step keeps the signal until its needs have ended
     */
    state: StepState;
    /**
     * the step had the same signal before, so nothing has changed
     */
    repeated: boolean;
};
export type Schedule = {
    name: string;
    type: string;
    /**
     * set this or every
     */
    cron?: string;
    /**
     * of cron; the default is UTC
     */
    timezone?: string;
    /**
     * such as 90s, 10m or 1d
     */
    every?: string;
    missed?: "latest" | "all" | "skip";
    /**
     * optional if exactly one process takes the type
     */
    process?: string;
    payload?: object;
    meta?: Record<string, unknown>;
};
export type ScheduleStatus = Schedule & {
    paused: boolean;
    source: string;
    next_run?: string;
    last_run?: string | null;
    [field: string]: any;
};
export type NewTime = {
    at: Date;
} | {
    delayMs: number;
};
export type Publisher = {
    publish(job: NewJob): Promise<JobRef>;
    publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>;
};
/** Publishes and controls jobs, workflows and schedules. */
declare class Client {
    #private;
    /**
     * @param {string} url of the admin server, such as http://127.0.0.1:9090
     * @param {string} [token] without one, a server on this machine gets the one that it has made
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
     * Moves a waiting job to a time, or to a delay from now.
     * @param {JobRef} job
     * @param {NewTime} time
     */
    reschedule(job: JobRef, time: NewTime): Promise<void>;
    /**
     * Returns the job's result, or throws JobFailed, ResultNotStored or WaitTimeout. The wait continues while the host restarts.
     * @param {JobRef} job
     * @param {{timeoutMs?: number}} [options]
     * @returns {Promise<any>}
     */
    wait(job: JobRef, { timeoutMs }?: {
        timeoutMs?: number;
    }): Promise<any>;
    /**
     * Returns the workflow's id. Submitting a stored id again changes nothing.
     * @param {Part} steps
     * @param {{id?: string, name?: string, timeoutMs?: number, retentionMs?: number}} [options]
     * @returns {Promise<string>}
     */
    submitWorkflow(steps: Part, { timeoutMs, retentionMs, ...rest }?: {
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
     * @param {{name?: string, neededBy?: string, state?: StepStatus["state"], process?: string, type?: string, results?: boolean, cursor?: string}} [query]
     * @returns {AsyncGenerator<StepStatus, void>}
     */
    workflowSteps(id: string, { neededBy, results, cursor, ...rest }?: {
        name?: string;
        neededBy?: string;
        state?: StepStatus["state"];
        process?: string;
        type?: string;
        results?: boolean;
        cursor?: string;
    }): AsyncGenerator<StepStatus, void>;
    /**
     * Adds steps on behalf of the running step named parent.
     * @param {string} id
     * @param {string} parent
     * @param {Part} steps
     */
    addSteps(id: string, parent: string, steps: Part): Promise<void>;
    /**
     * Lets a step that waits for a signal succeed. Repeating the call succeeds and changes nothing, so repeat it after an outage.
     * If the wait has ended in another way, it throws an ApiError with endedBy.
     * @param {string} id
     * @param {string} step
     * @param {{result?: unknown, sender?: string}} [options] sender is shown with the step, beside the name of the token
     * @returns {Promise<SignalReceipt>}
     */
    signalWorkflow(id: string, step: string, options?: {
        result?: unknown;
        sender?: string;
    }): Promise<SignalReceipt>;
    /**
     * Fails a step that waits for a signal. It is otherwise like signalWorkflow.
     * @param {string} id
     * @param {string} step
     * @param {string} reason becomes the step's error, and must not be empty
     * @param {{sender?: string}} [options]
     * @returns {Promise<SignalReceipt>}
     */
    rejectStep(id: string, step: string, reason: string, options?: {
        sender?: string;
    }): Promise<SignalReceipt>;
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
    /**
     * Creates a run-time schedule. A name that is taken is an ApiError.
     * @param {Schedule} schedule
     * @returns {Promise<ScheduleStatus>}
     */
    createSchedule(schedule: Schedule): Promise<ScheduleStatus>;
    /**
     * Creates or replaces a run-time schedule. A pause stays.
     * @param {Schedule} schedule
     * @returns {Promise<ScheduleStatus>}
     */
    saveSchedule(schedule: Schedule): Promise<ScheduleStatus>;
    /**
     * Returns a schedule's definition with its last and next run.
     * @param {string} name
     * @returns {Promise<ScheduleStatus>}
     */
    getSchedule(name: string): Promise<ScheduleStatus>;
    /**
     * Yields the matching schedules, reading a page at a time.
     * @param {{process?: string, type?: string}} [query]
     * @returns {AsyncGenerator<ScheduleStatus, void>}
     */
    schedules(query?: {
        process?: string;
        type?: string;
    }): AsyncGenerator<ScheduleStatus, void>;
    /**
     * Pauses a schedule on all hosts.
     * @param {string} name
     * @returns {Promise<ScheduleStatus>}
     */
    pauseSchedule(name: string): Promise<ScheduleStatus>;
    /**
     * Resumes a schedule with its next tick.
     * @param {string} name
     * @returns {Promise<ScheduleStatus>}
     */
    resumeSchedule(name: string): Promise<ScheduleStatus>;
    /**
     * Publishes the schedule's job now.
     * @param {string} name
     * @returns {Promise<JobRef>}
     */
    runSchedule(name: string): Promise<JobRef>;
    /**
     * Deletes a run-time schedule.
     * @param {string} name
     */
    deleteSchedule(name: string): Promise<void>;
}
/** @param {{at?: Date, delayMs?: number}} time */
declare function timeChange({ at, delayMs }: {
    at?: Date;
    delayMs?: number;
}): {
    at: Date | undefined;
    delay_ms: number | undefined;
};
/** @param {JobRecord} record of a finished job */
declare function resultOf(record: JobRecord): any;
