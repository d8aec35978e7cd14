export { recordOf };
export { Store };
import type { QueueOptions } from "./options.cjs";
export type JobRecord = Record<string, string | undefined>;
/** One queue and the records of its jobs. The host's Redis driver owns their layout, and provides the script. */
declare class Store {
    #private;
    queue: string;
    prefix: string;
    priorities: number[];
    /** Without a list, another application may still add jobs with a priority. */
    hasLevels: boolean;
    client: any;
    /**
     * @param {string} queue
     * @param {QueueOptions} options
     * @param {(error: Error) => void} onError gets the errors of the connection
     * @param {object} [overrides] of the connection's options
     */
    constructor(queue: string, { connection, prefix, priorities }: QueueOptions, onError: (error: Error) => void, overrides?: object);
    /** @param {string} kind */
    key(kind: string): string;
    /**
     * @param {string} operation of the script
     * @param {object} args
     * @returns {Promise<any>}
     */
    run(operation: string, args: object): Promise<any>;
    /**
     * Makes close wait for an operation that has several steps.
     * @template Result
     * @param {Promise<Result>} operation
     */
    keepOpenFor<Result>(operation: Promise<Result>): Promise<Result>;
    /**
     * Returns the first of some new ids. All queues of a prefix share the counter, so an id is enough to find a job.
     * @param {number} count
     */
    reserveIds(count: number): Promise<number>;
    /**
     * Returns the record of each id, or undefined. The state of a job that is not due yet is "delayed".
     * @param {string[]} ids
     * @returns {Promise<(JobRecord | undefined)[]>}
     */
    read(ids: string[]): Promise<(JobRecord | undefined)[]>;
    /**
     * Removes jobs with their dead letters, unless they are running. Returns the state that each had.
     * @param {string[]} ids
     * @param {string} [state] spares the jobs in any other state
     * @returns {Promise<string[]>}
     */
    remove(ids: string[], state?: string): Promise<string[]>;
    /**
     * Searches the dead letters from the oldest on, until it has found all the publishes.
     * @param {string[]} tokens
     */
    removeDeadLetters(tokens: string[]): Promise<void>;
    /** @param {boolean} [force] abandons the commands that wait for a reply */
    close(force?: boolean): Promise<void>;
}
/**
 * @param {string[]} fields names and values in turn
 * @returns {JobRecord}
 */
declare function recordOf(fields: string[]): JobRecord;
