export { Defer };
export { Discard };
export { Fail };
export { Hold };
export { Outcome };
export { Retry };
export { Split };
export { Yielded };
/** Base of the errors that choose a job's result. */
declare class Outcome extends Error {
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
declare class Retry extends Outcome {
}
/** Runs the job again without using an attempt. */
declare class Defer extends Outcome {
    status: string;
}
/** Defer for a service that has asked for a pause. A circuit breaker holds all jobs of the key for the delay. */
declare class Hold extends Defer {
}
/** Ends a run whose checkpoint is saved. The job continues at once in another run, without using an attempt. */
declare class Yielded extends Outcome {
}
/** Makes the job a dead letter. */
declare class Fail extends Outcome {
    status: string;
}
/** Drops the job without a dead letter. */
declare class Discard extends Outcome {
    status: string;
}
/** Calls a bulk handler again with each half of the jobs. For a single job, the result is that of the cause. */
declare class Split extends Error {
    name: string;
    /** @param {unknown} cause */
    constructor(cause: unknown);
}
