export { RedisQueue };
import type { JobRef, NewJob } from "./client.cjs";
export type Item = {
    index: number;
    id: string;
    key: string;
    body: string;
    delayMs: number;
};
/** Pushes jobs to one queue through the application's own client. With tracking, a job's record starts with its run. */
declare class RedisQueue {
    #private;
    /**
     * @param {{lpush: Function} | {lPush: Function}} client of ioredis or node-redis, which may be for a Cluster
     * @param {string} queue
     * @param {{process?: string, priorities?: boolean, prefix?: string, keyStyle?: "hashtag" | "plain"}} [options] must match the process,
     *   whose name defaults to that of the queue; priorities says that it has `priority: levels`
     */
    constructor(client: {
        lpush: Function;
    } | {
        lPush: Function;
    }, queue: string, { process, priorities, prefix, keyStyle, ...unknown }?: {
        process?: string;
        priorities?: boolean;
        prefix?: string;
        keyStyle?: "hashtag" | "plain";
    });
    /**
     * Resolves once Redis has the job. After an ApiError, whose status is 0, the job may be stored or not.
     * @param {NewJob} job
     * @returns {Promise<JobRef>}
     */
    publish(job: NewJob): Promise<JobRef>;
    /**
     * Publishes any number of jobs, or none if one of them is invalid. Throws BatchError if some fail.
     * @param {Iterable<NewJob>} jobs
     * @returns {Promise<JobRef[]>}
     */
    publishBatch(jobs: Iterable<NewJob>): Promise<JobRef[]>;
}
