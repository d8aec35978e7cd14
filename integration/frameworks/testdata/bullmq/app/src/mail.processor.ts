import { OnWorkerEvent, Processor, WorkerHost } from "@nestjs/bullmq";
import { DelayedError, type Job, UnrecoverableError } from "bullmq";
import { note, notes, until } from "./notes";

/** The data of a job says what it does. */
export type Mail = { topic: string; failures?: number; step?: number; value?: unknown };

@Processor("mail", { settings: { backoffStrategy: (attemptsMade: number) => (attemptsMade < 2 ? 10 : -1) } })
export class MailProcessor extends WorkerHost {
  async process(job: Job<Mail>, token?: string): Promise<unknown> {
    const { topic, failures = 0, step, value } = job.data;
    note(topic, "run", job.name, job.queueName, job.attemptsMade, job.attemptsStarted, job.failedReason);
    note(`${topic}.times`, Date.now());
    if (job.name === "blocked") await until("the job is released", () => notes(`${topic}.released`).length > 0);
    if (job.attemptsMade < failures) throw new Error(`failure ${job.attemptsMade + 1}`);
    if (job.name === "unrecoverable") throw new UnrecoverableError("no such address");
    if (job.name === "report") {
      await job.updateProgress(50);
      await job.updateProgress({ page: 2 });
      for (const line of ["one", "two", "three"]) await job.log(line);
    }
    if (step === 1) {
      await job.updateData({ ...job.data, step: 2 });
      await job.moveToDelayed(Date.now() + 200, token);
      throw new DelayedError();
    }
    return { step, value, type: typeof value };
  }

  @OnWorkerEvent("active")
  onActive(job: Job<Mail>, previous: string): void {
    note(job.data.topic, "active", previous);
  }

  @OnWorkerEvent("progress")
  onProgress(job: Job<Mail>, progress: unknown): void {
    note(job.data.topic, "progress", JSON.stringify(progress));
  }

  @OnWorkerEvent("completed")
  onCompleted(job: Job<Mail>, result: unknown): void {
    note(job.data.topic, "completed", job.attemptsMade, JSON.stringify(result));
    note(`${job.data.topic}.ended`, job.name);
  }

  @OnWorkerEvent("failed")
  onFailed(job: Job<Mail>, error: Error): void {
    note(job.data.topic, "failed", job.attemptsMade, error.message, job.stacktrace?.length, Boolean(job.finishedOn));
    if (job.finishedOn) note(`${job.data.topic}.ended`, job.name);
  }
}
