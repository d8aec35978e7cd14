import type { Job } from "./job.cjs";
import type { QueueWorker } from "./queue-worker.cjs";

/** Gives a processor its worker. A scoped processor has an instance for each job, so pass its prototype. */
export declare function setWorker(processor: object, worker: QueueWorker): void;

/** The base of a class with @Processor. */
export declare abstract class WorkerHost {
  get worker(): QueueWorker;

  /** Runs one attempt of a job of the queue, whatever the job's name. The signal aborts when the job is cancelled. */
  abstract process(job: Job, token?: string, signal?: AbortSignal): Promise<unknown>;
}
