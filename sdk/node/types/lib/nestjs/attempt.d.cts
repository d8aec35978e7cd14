export { Attempt };
import { Job } from "./job.cjs";
import type { Job as Delivery } from "../job.cjs";
import type { DefaultJobOptions, WorkerOptions } from "./options.cjs";
import type { Store } from "./store.cjs";
export type Process = (job: Job, token: string, signal: AbortSignal) => unknown;
export type Setup = {
    store: Store;
    process: Process;
    options: WorkerOptions;
    defaults?: DefaultJobOptions;
    emit: (event: string, ...values: unknown[]) => void;
};
declare class Attempt {
    #private;
    /**
     * @param {Setup} setup
     * @param {Delivery} delivery
     */
    constructor(setup: Setup, delivery: Delivery);
    /** Returns the job's result, or throws the Outcome for the host. */
    run(): Promise<unknown>;
}
