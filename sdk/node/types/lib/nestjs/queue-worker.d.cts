export { QueueWorker };
import { Emitter } from "./emitter.cjs";
import { Store } from "./store.cjs";
import type { Job as Delivery } from "../job.cjs";
import type { Process } from "./attempt.cjs";
import type { QueueOptions, WorkerOptions } from "./options.cjs";
/** The `worker` of a WorkerHost. It emits the events of one processor. */
declare class QueueWorker extends Emitter {
    #private;
    name: string;
    opts: WorkerOptions;
    queueOptions: QueueOptions;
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
    /**
     * Is called once the process is ready for jobs.
     * @param {() => void} [stopFetching] is given if the application owns its host
     */
    announce(stopFetching?: () => void): void;
    /**
     * Runs one job of the host.
     * @param {Delivery} delivery
     */
    handle(delivery: Delivery): Promise<unknown>;
    /**
     * Takes no further job, and waits for the running ones and the listeners.
     * @param {boolean} [force] does not wait
     */
    close(force?: boolean): Promise<void>;
    /** Is called when the host stops sending jobs. */
    end(): Promise<void>;
}
