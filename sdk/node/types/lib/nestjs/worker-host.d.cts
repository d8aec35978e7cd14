import type { Job } from "./job.cjs";
import type { QueueWorker } from "./queue-worker.cjs";

/** The worker of each processor. A scoped processor has an instance for each job, so its key is its class. */
export declare const workers: WeakMap<object, QueueWorker>;

/** The base of a class with @Processor. */
export declare abstract class WorkerHost {
  get worker(): QueueWorker;

  /** Runs one attempt of a job of the queue, whatever the job's name. The signal aborts when the job is cancelled. */
  abstract process(job: Job, token?: string, signal?: AbortSignal): Promise<unknown>;
}
