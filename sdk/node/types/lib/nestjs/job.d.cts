export { Job };
import type { Message } from "./message.cjs";
import type { JobsOptions } from "./options.cjs";
import type { JobRecord, Store } from "./store.cjs";
export type JobProgress = string | boolean | number | object;
export type JobState = "active" | "completed" | "delayed" | "failed" | "prioritized" | "waiting" | "waiting-children";
export type Run = {
    progress(value: JobProgress): void;
    log(line: string): void;
    until?: number;
    discarded?: boolean;
};
/** @import { Message } from "./message.cjs" */
/** @import { JobsOptions } from "./options.cjs" */
/** @import { JobRecord, Store } from "./store.cjs" */
/** @typedef {string | boolean | number | object} JobProgress */
/** @typedef {"active" | "completed" | "delayed" | "failed" | "prioritized" | "waiting" | "waiting-children"} JobState */
/**
 * Connects a job to its run in a worker, which reads `until` and `discarded` when the processor has ended.
 * @typedef {{progress(value: JobProgress): void, log(line: string): void, until?: number, discarded?: boolean}} Run
 */
/**
 * A job with BullMQ's fields. They are a snapshot: read the job again to see later changes.
 * @template [DataType=any]
 * @template [ReturnType=any]
 * @template {string} [NameType=string]
 */
declare class Job<DataType = any, ReturnType = any, NameType extends string = string> {
    #private;
    id: string;
    name: NameType;
    queueName: string;
    /** @type {DataType} */
    data: DataType;
    /** @type {JobsOptions} */
    opts: JobsOptions;
    delay: number;
    priority: number;
    deduplicationId: string | undefined;
    timestamp: number;
    /** @type {JobProgress} */
    progress: JobProgress;
    /** @type {ReturnType} */
    returnvalue: ReturnType;
    /** @type {string} */
    failedReason: string;
    /** @type {string[]} */
    stacktrace: string[];
    /** The attempts that have ended, so it is 0 during the first. */
    attemptsMade: number;
    attemptsStarted: number;
    stalledCounter: number;
    processedOn: number | undefined;
    finishedOn: number | undefined;
    processedBy: string | undefined;
    /**
     * @param {Store} store
     * @param {Message} message
     * @param {JobRecord} [record]
     * @param {Run} [run]
     */
    constructor(store: Store, { jobId, jobType, payload, meta }: Message, record?: JobRecord, run?: Run);
    /** @param {JobProgress} progress a number shows as a percentage on the dashboard */
    updateProgress(progress: JobProgress): Promise<void>;
    /**
     * Replaces the data, also for later attempts.
     * @param {DataType} data
     */
    updateData(data: DataType): Promise<void>;
    /**
     * Adds a line to the job's log.
     * @param {string} line
     * @returns {Promise<number>} the number of lines
     */
    log(line: string): Promise<number>;
    /** @returns {Promise<JobState | "unknown">} */
    getState(): Promise<JobState | "unknown">;
    isActive(): Promise<boolean>;
    isCompleted(): Promise<boolean>;
    isDelayed(): Promise<boolean>;
    isFailed(): Promise<boolean>;
    isWaiting(): Promise<boolean>;
    /** Removes the job, or throws if it is running. */
    remove(): Promise<void>;
    /**
     * Runs a finished job again.
     * @param {"completed" | "failed"} [state] that the job must be in
     * @param {{resetAttemptsMade?: boolean, resetAttemptsStarted?: boolean}} [options]
     */
    retry(state?: "completed" | "failed", { resetAttemptsMade, resetAttemptsStarted }?: {
        resetAttemptsMade?: boolean;
        resetAttemptsStarted?: boolean;
    }): Promise<void>;
    /** Runs a delayed job now. */
    promote(): Promise<void>;
    /** @param {number} delay from now, in milliseconds */
    changeDelay(delay: number): Promise<void>;
    /**
     * Makes the running job continue at a time. Throw DelayedError next.
     * @param {number} timestamp in Unix milliseconds
     * @param {string} [_token] is not needed, because the host holds the job
     */
    moveToDelayed(timestamp: number, _token?: string): Promise<void>;
    /** Makes the running attempt the last. */
    discard(): void;
    /** @returns {Record<string, any>} */
    toJSON(): Record<string, any>;
}
