export { QueueWorker };
import { Emitter } from "./emitter.cjs";
import { Store } from "./store.cjs";
import type { Job as Delivery } from "../job.cjs";
import type { Process } from "./attempt.cjs";
import type { QueueOptions, WorkerOptions } from "./options.cjs";
/** The `worker` of a WorkerHost. It emits the events of one processor, which gets jobs only in a resident worker. */
declare class QueueWorker extends Emitter {
    #private;
    name: string;
    opts: WorkerOptions;
    store: Store;
    /**
     * @param {string} name of the queue
     * @param {QueueOptions} queueOptions
     * @param {WorkerOptions} opts
     * @param {Process} process
     */
    constructor(name: string, queueOptions: QueueOptions, opts: WorkerOptions, process: Process);
    get concurrency(): number;
    set concurrency(_: number);
    isRunning(): boolean;
    isPaused(): boolean;
    /** Is called once the process is ready for jobs. */
    announce(): void;
    /**
     * Runs one job of the host.
     * @param {Delivery} delivery
     */
    handle(delivery: Delivery): Promise<unknown>;
    /** Waits for the listeners. It is for a shutdown hook, because only the host can stop sending jobs. */
    close(): Promise<void>;
    /** Is called when the host has stopped sending jobs and all of them have ended. */
    end(): Promise<void>;
}
