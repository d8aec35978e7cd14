// Each route uses a part of BullMQ and answers with what it has seen.
import { InjectQueue } from "@nestjs/bullmq";
import { Controller, Post } from "@nestjs/common";
import type { JobsOptions, Queue } from "bullmq";
import type { Mail } from "./mail.processor";
import { note, notes, until } from "./notes";

const hour = 3_600_000;

@Controller("features")
export class FeaturesController {
  constructor(
    @InjectQueue("mail") private readonly mail: Queue<Mail>,
    @InjectQueue("reports") private readonly reports: Queue,
    @InjectQueue("tenant") private readonly tenant: Queue,
  ) {}

  @Post("pause")
  async pause(): Promise<unknown> {
    await this.reports.pause();
    return await this.reports.isPaused();
  }

  @Post("queue-while-paused")
  async queueWhilePaused(): Promise<unknown> {
    await this.reports.add("drained", {});
    await this.reports.drain();
    await this.reports.addBulk([
      { name: "tenth", data: {}, opts: { priority: 10 } },
      { name: "first", data: {}, opts: { priority: 1 } },
      { name: "plain", data: {} },
      { name: "removed", data: {}, opts: { jobId: "removed" } },
      { name: "lifo", data: {}, opts: { lifo: true } },
      { name: "later", data: {}, opts: { delay: hour } },
    ]);
    await this.reports.remove("removed");
    await this.send("other-queue", "welcome");
    const lists = [await this.reports.getWaiting(), await this.reports.getPrioritized(), await this.reports.getDelayed()];
    const jobs = await Promise.all(lists.flat().map(async (job) => `${job.name} ${await job.getState()}`));
    return { jobs, counts: await this.reports.getJobCounts(), count: await this.reports.count(), ran: notes("reports") };
  }

  @Post("resume")
  async resume(): Promise<unknown> {
    await this.reports.resume();
    await until("the reports have run", async () => (await this.reports.getCompletedCount()) === 4);
    const cleaned = await this.reports.clean(0, 3, "completed");
    await this.reports.drain(true);
    const left = await this.reports.getJobs(["completed", "delayed"]);
    return { ran: notes("reports"), cleaned: cleaned.length, left: left.map((job) => job.name) };
  }

  @Post("result")
  result(): Promise<unknown> {
    return this.send("result", "report", { value: { at: new Date(0), large: 1e18, text: "é\u2028\ud83d", none: [] } });
  }

  @Post("number")
  number(): Promise<unknown> {
    return this.send("number", "welcome", { value: 2 ** 60 });
  }

  @Post("one-attempt")
  oneAttempt(): Promise<unknown> {
    return this.send("one-attempt", "welcome", { failures: 1 });
  }

  @Post("attempts")
  async attempts(): Promise<unknown> {
    const seen = await this.send("attempts", "welcome", { failures: 2 }, { attempts: 3, backoff: { type: "exponential", delay: 200 } });
    const [first, second, third] = notes("attempts.times").map(Number);
    return { ...seen, waited: second - first >= 200 && third - second >= 400 };
  }

  @Post("many-attempts")
  manyAttempts(): Promise<unknown> {
    return this.send("many-attempts", "welcome", { failures: 9 }, { attempts: 8, stackTraceLimit: 2 });
  }

  @Post("custom-backoff")
  customBackoff(): Promise<unknown> {
    return this.send("custom-backoff", "welcome", { failures: 9 }, { attempts: 5, backoff: { type: "custom" } });
  }

  @Post("unrecoverable")
  unrecoverable(): Promise<unknown> {
    return this.send("unrecoverable", "unrecoverable", {}, { attempts: 3 });
  }

  @Post("steps")
  steps(): Promise<unknown> {
    return this.send("steps", "welcome", { step: 1 });
  }

  @Post("delay")
  async delay(): Promise<unknown> {
    const before = Date.now();
    await this.send("delay", "welcome", {}, { delay: 300 });
    const job = await this.mail.add("welcome", { topic: "promoted" }, { delay: hour });
    const state = await job.getState();
    await job.promote();
    return { waited: Number(notes("delay.times")[0]) - before >= 300, state, promoted: await this.ended("promoted", job.id) };
  }

  @Post("job-id")
  async jobId(): Promise<unknown> {
    const options = { jobId: "reminder-7", delay: hour };
    await this.mail.add("first", { topic: "job-id" }, options);
    await this.mail.add("duplicate", { topic: "job-id" }, options);
    const waiting = await this.mail.getJob("reminder-7");
    await waiting?.remove();
    const seen = await this.send("job-id", "after-removal", {}, { jobId: "reminder-7" });
    await this.mail.add("after-completion", { topic: "job-id" }, options);
    return { ...seen, waiting: waiting?.name, delayed: await this.mail.getDelayedCount() };
  }

  @Post("deduplication")
  async deduplication(): Promise<unknown> {
    const options = { deduplication: { id: "sync" } };
    const first = await this.mail.add("blocked", { topic: "deduplication" }, options);
    const second = await this.mail.add("duplicate", { topic: "deduplication" }, options);
    await until("the job runs", () => first.isActive());
    const removed = await this.mail.remove(first.id ?? "");
    note("deduplication.released");
    await this.ended("deduplication", first.id);
    const third = await this.send("deduplication-again", "welcome", {}, options);
    return { sameId: first.id === second.id, removed, third };
  }

  @Post("remove-retry")
  async removeRetry(): Promise<unknown> {
    const job = await this.mail.add("blocked", { topic: "remove-retry", failures: 1 }, { attempts: 2 });
    await until("the job runs", () => job.isActive());
    await this.mail.pause();
    note("remove-retry.released");
    await until("the job has failed", () => notes("remove-retry").some((line) => line.startsWith("failed")));
    await job.remove();
    await this.mail.resume();
    await this.send("after-retry", "welcome", {}, { delay: 300 });
    return { events: notes("remove-retry"), state: await job.getState() };
  }

  @Post("retry")
  async retry(): Promise<unknown> {
    await this.send("retry", "welcome", { failures: 1 }, { jobId: "retried" });
    // The next job shows that the failed one has left its queue.
    await this.send("after-failure", "welcome");
    await (await this.mail.getJob("retried"))?.retry();
    return await this.ended("retry", "retried", 2);
  }

  @Post("retention")
  async retention(): Promise<unknown> {
    const completed = await this.send("remove-completed", "welcome", {}, { removeOnComplete: true });
    const failed = await this.send("remove-failed", "welcome", { failures: 1 }, { removeOnFail: true });
    await this.send("keep-two", "kept", { failures: 1 }, { removeOnFail: 2 });
    return { completed, failed, kept: (await this.mail.getFailed()).map((job) => job.name) };
  }

  @Post("scope")
  async scope(): Promise<unknown> {
    for (const tenant of ["a", "b", "c"]) await this.tenant.add("sync", { tenant });
    await until("the tenants have run", () => notes("tenants").length === 3);
    return notes("tenants").sort();
  }

  private async send(topic: string, name: string, data: Partial<Mail> = {}, options?: JobsOptions): Promise<object> {
    const job = await this.mail.add(name, { topic, ...data }, options);
    return await this.ended(topic, job.id);
  }

  /** Waits for the end of a job, and returns its events and its record. */
  private async ended(topic: string, id = "", times = 1): Promise<object> {
    await until(`the job of ${topic} has ended`, () => notes(`${topic}.ended`).length >= times);
    const job = await this.mail.getJob(id);
    if (!job) return { events: notes(topic) };
    const { name, data, attemptsMade, progress, returnvalue, failedReason, timestamp, processedOn, finishedOn } = job;
    const hasTimes = [timestamp, processedOn, finishedOn].every(Boolean);
    const record = { name, data, attemptsMade, progress, returnvalue, failedReason, hasTimes, state: await job.getState() };
    return { events: notes(topic), record, logs: await this.mail.getJobLogs(id) };
  }
}
