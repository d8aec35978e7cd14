export { Queue };
import { Emitter } from "./emitter.cjs";
import { Job } from "./job.cjs";
import type { JobState } from "./job.cjs";
import type { JobsOptions, QueueOptions } from "./options.cjs";
export type JobType = JobState | "paused" | "wait";
/**
 * A queue with BullMQ's methods. It talks to Redis, so it needs no running host.
 * @template [DataType=any]
 * @template [ResultType=any]
 * @template {string} [NameType=string]
 */
declare class Queue<DataType = any, ResultType = any, NameType extends string = string> extends Emitter {
    #private;
    name: string;
    opts: QueueOptions;
    /**
     * @param {string} name
     * @param {QueueOptions} [opts]
     */
    constructor(name: string, opts?: QueueOptions);
    /** @returns {JobsOptions} */
    get defaultJobOptions(): JobsOptions;
    /** @returns {Promise<any>} the client of ioredis, once it is connected */
    get client(): Promise<any>;
    /** @returns {Promise<any>} the client of ioredis */
    waitUntilReady(): Promise<any>;
    /**
     * Resolves once Redis has the job. Nothing is added while a job with the same jobId or deduplication id exists.
     * @param {NameType} name
     * @param {DataType} data
     * @param {JobsOptions} [opts]
     */
    add(name: NameType, data: DataType, opts?: JobsOptions): Promise<Job<DataType, ResultType, NameType>>;
    /**
     * Adds the jobs in order, or none if one of them is invalid.
     * @param {{name: NameType, data: DataType, opts?: JobsOptions}[]} jobs
     * @returns {Promise<Job<DataType, ResultType, NameType>[]>}
     */
    addBulk(jobs: {
        name: NameType;
        data: DataType;
        opts?: JobsOptions;
    }[]): Promise<Job<DataType, ResultType, NameType>[]>;
    /** Stops all workers from starting jobs of this queue. It is the same as `consumer pause`. */
    pause(): Promise<void>;
    resume(): Promise<void>;
    isPaused(): Promise<boolean>;
    /** @param {string} id */
    getJob(id: string): Promise<Job<DataType, ResultType, NameType> | undefined>;
    /** @param {string} id */
    getJobState(id: string): Promise<"unknown" | JobState>;
    /**
     * @param {string} id
     * @returns {Promise<{logs: string[], count: number}>}
     */
    getJobLogs(id: string, start?: number, end?: number, asc?: boolean): Promise<{
        logs: string[];
        count: number;
    }>;
    /**
     * Returns a range of the jobs of each type, by default the newest first.
     * @param {JobType | JobType[]} [types]
     */
    getJobs(types?: JobType | JobType[], start?: number, end?: number, asc?: boolean): Promise<Job<DataType, ResultType, NameType>[]>;
    getWaiting(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    getPrioritized(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    getActive(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    getDelayed(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    getCompleted(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    getFailed(start?: number, end?: number): Promise<Job<DataType, ResultType, NameType>[]>;
    /**
     * Counts the jobs of some types, or of all. A job is active from when a host has fetched it.
     * @param {JobType[]} types
     * @returns {Promise<Record<string, number>>}
     */
    getJobCounts(...types: JobType[]): Promise<Record<string, number>>;
    /** @param {JobType[]} types */
    getJobCountByTypes(...types: JobType[]): Promise<number>;
    /** Counts the jobs that have yet to start. */
    count(): Promise<number>;
    getWaitingCount(): Promise<number>;
    getPrioritizedCount(): Promise<number>;
    getActiveCount(): Promise<number>;
    getDelayedCount(): Promise<number>;
    getCompletedCount(): Promise<number>;
    getFailedCount(): Promise<number>;
    /**
     * @param {string} id
     * @returns {Promise<number>} 0 if the job is running and stays, otherwise 1
     */
    remove(id: string): Promise<number>;
    /** Removes the waiting jobs, and optionally the delayed ones. */
    drain(delayed?: boolean): Promise<void>;
    /**
     * Removes old jobs of one type.
     * @param {number} grace spares the jobs that were added or have ended within so many milliseconds
     * @param {number} limit 0 means none
     * @param {Exclude<JobType, "active" | "waiting-children">} [type]
     * @returns {Promise<string[]>} their ids
     */
    clean(grace: number, limit: number, type?: Exclude<JobType, "active" | "waiting-children">): Promise<string[]>;
    /** Closes the connection, unless it is the application's own client. */
    close(): Promise<void>;
    disconnect(): Promise<void>;
    /** Is the hook that NestJS calls after the application's other hooks. */
    onApplicationShutdown(): Promise<void>;
}
