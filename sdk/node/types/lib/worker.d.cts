export { Worker };
import type { Job } from "./job.cjs";
import type { Outcome } from "./outcome.cjs";
export type Middleware = (job: Job, next: () => Promise<unknown>) => unknown;
export type ErrorHook = (error: unknown, job: Job | undefined) => unknown;
export type TestJob = {
    type: string;
    payload?: object;
    id?: string;
    meta?: Record<string, unknown>;
    attempt?: number;
    maxAttempts?: number;
    checkpoint?: unknown;
};
export type JobOutcome = {
    status: "SUCCESS" | "RETRY" | "DEFER" | "FAIL" | "DISCARD" | "UNREGISTERED";
    /**
     * as it would be stored
     */
    result?: any;
    /**
     * the text for the log and the dead letter
     */
    error?: string;
    /**
     * the error itself
     */
    thrown?: unknown;
    delayMs?: number;
    logs: string[];
    progress: {
        done: number;
        total: number;
        data?: any;
    }[];
    /**
     * added to the workflow
     */
    steps?: Map<string, object>;
    /**
     * the names of the steps that it skips
     */
    skip?: string[];
    /**
     * the job's last one
     */
    checkpoint?: any;
    /**
     * the reason, if the job has retired its worker
     */
    retired?: string;
};
/** @import { Job } from "./job.cjs" */
/** @import { Outcome } from "./outcome.cjs" */
/** @typedef {(job: Job, next: () => Promise<unknown>) => unknown} Middleware */
/** @typedef {(error: unknown, job: Job | undefined) => unknown} ErrorHook */
/** @typedef {{type: string, payload?: object, id?: string, meta?: Record<string, unknown>, attempt?: number, maxAttempts?: number, checkpoint?: unknown}} TestJob */
/**
 * @typedef {object} JobOutcome
 * @property {"SUCCESS" | "RETRY" | "DEFER" | "FAIL" | "DISCARD" | "UNREGISTERED"} status
 * @property {any} [result] as it would be stored
 * @property {string} [error] the text for the log and the dead letter
 * @property {unknown} [thrown] the error itself
 * @property {number} [delayMs]
 * @property {string[]} logs
 * @property {{done: number, total: number, data?: any}[]} progress
 * @property {Map<string, object>} [steps] added to the workflow
 * @property {string[]} [skip] the names of the steps that it skips
 * @property {any} [checkpoint] the job's last one
 * @property {string} [retired] the reason, if the job has retired its worker
 */
/** A resident worker. It runs as many jobs at once as the host's `worker.concurrency` allows. */
declare class Worker {
    #private;
    /**
     * Registers the handler for a job type, or a pattern with *. Its return value, awaited, is the job's result.
     * @template [Payload=any]
     * @param {string} pattern
     * @param {(job: Job<Payload>) => unknown} handler
     */
    handle<Payload = any>(pattern: string, handler: (job: Job<Payload>) => unknown): void;
    /**
     * Registers a handler that takes the jobs of a bulk call. It returns nothing, or an array with each
     * job's result, in which an error fails that job. An error that it throws fails all jobs, unless it is a Split.
     * @template [Payload=any]
     * @param {string} pattern
     * @param {(jobs: Job<Payload>[]) => unknown} handler
     */
    handleBulk<Payload = any>(pattern: string, handler: (jobs: Job<Payload>[]) => unknown): void;
    /**
     * Gives some jobs to one handler whatever their type. It is for the worker of a framework.
     * @protected
     * @param {(job: Job) => boolean} accepts
     * @param {(job: Job) => unknown} handler
     */
    protected handleFirst(accepts: (job: Job) => boolean, handler: (job: Job) => unknown): void;
    /**
     * Adds middleware around every job; the first is the outermost. A value that it returns replaces the result or error of next().
     * @param {Middleware} middleware
     */
    use(middleware: Middleware): void;
    /**
     * Adds a hook for errors other than an Outcome. An uncaught error may have no job.
     * @param {ErrorHook} hook
     */
    onError(hook: ErrorHook): void;
    /**
     * Gives an error class a result other than Retry. The first match wins.
     * @param {new (...args: never[]) => Error} type
     * @param {typeof Outcome} outcome
     */
    mapError(type: new (...args: never[]) => Error, outcome: typeof Outcome): void;
    /**
     * Asks the host to replace this worker once its running jobs have ended.
     * @param {string} [reason]
     */
    retire(reason?: string): void;
    /** Runs jobs until the host stops the worker. */
    run(): Promise<void>;
    /**
     * Runs the jobs of one connection from a host that the application has started. It is for the worker of a framework.
     * @protected
     * @param {any} channel a SocketChannel, whose type is not exported
     */
    protected runAttached(channel: any): Promise<void>;
    /**
     * Runs one attempt at a job without a host, with the middleware and hooks.
     * @param {TestJob} job
     * @param {{signal?: AbortSignal}} [options] signal aborts the job's own
     * @returns {Promise<JobOutcome>}
     */
    runJob(job: TestJob, options?: {
        signal?: AbortSignal;
    }): Promise<JobOutcome>;
    /**
     * Is runJob for the jobs of one bulk call.
     * @param {Iterable<TestJob>} jobs
     * @param {{signal?: AbortSignal}} [options]
     * @returns {Promise<JobOutcome[]>}
     */
    runBulk(jobs: Iterable<TestJob>, options?: {
        signal?: AbortSignal;
    }): Promise<JobOutcome[]>;
}
