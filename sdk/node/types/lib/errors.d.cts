export { ApiError };
export { BatchError };
export { CheckpointError };
export { JobFailed };
export { ResultNotStored };
export { WaitTimeout };
export { WorkflowFailed };
import type { JobRecord, JobRef, WorkflowStatus } from "./client.cjs";
export type EndedBy = "signal" | "rejection" | "timeout" | "cancellation" | "skip";
/** @import { JobRecord, JobRef, WorkflowStatus } from "./client.cjs" */
/** @typedef {"signal" | "rejection" | "timeout" | "cancellation" | "skip"} EndedBy */
/** A failed request. */
declare class ApiError extends Error {
    status: number;
    /** After a publish: whether the job may have been stored. */
    unconfirmed: boolean;
    /** The id of the job that holds the new job's uniqueKey. */
    duplicateOf: string | undefined;
    /** What came before a refused signal. */
    endedBy: EndedBy | undefined;
    name: string;
    /**
     * @param {number} status the HTTP status, or 0 without a response
     * @param {{type?: string, detail?: string, errors?: {location?: string, value?: string}[]}} [problem]
     */
    constructor(status: number, problem?: {
        type?: string;
        detail?: string;
        errors?: {
            location?: string;
            value?: string;
        }[];
    });
}
/** Part of a batch failed. */
declare class BatchError extends Error {
    results: (ApiError | JobRef)[];
    name: string;
    /** @param {(JobRef | ApiError)[]} results one entry per job, in order */
    constructor(results: (JobRef | ApiError)[]);
}
/** The awaited job is dead or was discarded. */
declare class JobFailed extends Error {
    job: JobRecord;
    name: string;
    /** @param {JobRecord} job */
    constructor(job: JobRecord);
}
/** The awaited job has completed, but its result could not be stored. */
declare class ResultNotStored extends Error {
    job: JobRecord;
    name: string;
    /** @param {JobRecord} job */
    constructor(job: JobRecord);
}
/** The awaited workflow has failed or was cancelled. */
declare class WorkflowFailed extends Error {
    workflow: WorkflowStatus;
    name: string;
    /** @param {WorkflowStatus} workflow */
    constructor(workflow: WorkflowStatus);
}
/** The awaited job or workflow has not finished in time. It is not cancelled. */
declare class WaitTimeout extends Error {
    name: string;
}
/** A checkpoint was refused, for example for its size. */
declare class CheckpointError extends Error {
    name: string;
}
