export { encodeMessage };
export { levels };
export { levelsOf };
export { tokenOf };
import type { JobsOptions } from "./options.cjs";
export type Message = {
    jobId: string;
    jobType: string;
    payload: any;
    meta?: Record<string, any>;
};
export type Outgoing = {
    id: string;
    token: string;
    body: string;
    level: string;
    delay: number;
    lifo: boolean;
    priority?: number;
    dedup?: string;
    dedupMs?: number;
};
/** @import { JobsOptions } from "./options.cjs" */
/** @typedef {{jobId: string, jobType: string, payload: any, meta?: Record<string, any>}} Message */
/** @typedef {{id: string, token: string, body: string, level: string, delay: number, lifo: boolean, priority?: number, dedup?: string, dedupMs?: number}} Outgoing */
declare const levels: string[];
/**
 * Returns the host's level for no priority, followed by those of the queue's priorities. Jobs without
 * a priority run first, so they stay on the normal level only if one level below it is enough.
 * @param {number[]} priorities
 */
declare function levelsOf(priorities: number[]): string[];
/**
 * @param {{id: string, name: string, data: unknown, opts: JobsOptions}} job
 * @param {string} queue
 * @param {number[]} priorities of the queue, in ascending order
 * @returns {Outgoing}
 */
declare function encodeMessage({ id, name, data, opts }: {
    id: string;
    name: string;
    data: unknown;
    opts: JobsOptions;
}, queue: string, priorities: number[]): Outgoing;
/**
 * Identifies one publish of an id. Retries and dead letters keep it.
 * @param {Pick<Message, "jobId" | "meta">} message
 */
declare function tokenOf({ jobId, meta }: Pick<Message, "jobId" | "meta">): string;
