import { InjectQueue, Processor, WorkerHost } from "@nestjs/bullmq";
import { Controller, Post } from "@nestjs/common";
import type { Job, JobsOptions, Queue } from "bullmq";
import { note, notes, until } from "./notes";

@Processor("hourly", { limiter: { max: 100, duration: 3_600_000 } })
export class HourlyProcessor extends WorkerHost {
  async process(job: Job): Promise<void> {
    note("hourly", job.name);
  }
}

@Processor("paced", { concurrency: 5, limiter: { max: 1, duration: 3000 } })
export class PacedProcessor extends WorkerHost {
  async process(job: Job): Promise<void> {
    note("paced", job.name);
  }
}

@Controller("features")
export class LimitsController {
  constructor(
    @InjectQueue("hourly") private readonly hourly: Queue,
    @InjectQueue("paced") private readonly paced: Queue,
  ) {}

  @Post("limiter-window")
  async window(): Promise<unknown> {
    await this.hourly.addBulk(jobs(110));
    // One read gives all counts, because a host fetches a further job for a moment to learn that the window is full.
    let counts: Record<string, number> = {};
    await until("the hour's jobs have run", async () => {
      counts = await this.hourly.getJobCounts("completed", "active", "waiting");
      return counts.completed >= 100 && counts.active === 0;
    });
    return { ran: notes("hourly").length, waiting: counts.waiting };
  }

  @Post("limiter-backlog")
  async backlog(): Promise<unknown> {
    await this.paced.addBulk(jobs(30, { priority: 10 }));
    await this.awaitPaced("ordinary");
    await this.paced.add("urgent", {}, { priority: 1 });
    const beforeUrgent = notes("paced").length;
    await this.awaitPaced("urgent");
    await this.paced.drain();
    const beforeDrain = notes("paced").length;
    await this.paced.add("last", {}, { priority: 10 });
    await this.awaitPaced("last");
    return { next: notes("paced")[beforeUrgent], afterDrain: notes("paced").slice(beforeDrain) };
  }

  private awaitPaced(name: string): Promise<void> {
    return until(`the ${name} job has run`, async () => notes("paced").includes(name) && (await this.paced.getActiveCount()) === 0);
  }
}

function jobs(length: number, opts?: JobsOptions): { name: string; data: object; opts?: JobsOptions }[] {
  return Array.from({ length }, () => ({ name: "ordinary", data: {}, opts }));
}
