import { setTimeout as sleep } from "node:timers/promises";
import { Processor, WorkerHost } from "@nestjs/bullmq";
import type { Job } from "bullmq";
import { note, notes } from "./notes";

const release = "release-1";

@Processor("orders", { concurrency: 5 })
export class OrdersProcessor extends WorkerHost {
  async process(job: Job<{ app: string; id: number }>): Promise<void> {
    await sleep(20);
    note("orders", job.data.app, job.data.id, release);
  }
}

/** Its job lasts until the test ends it. */
@Processor("video", { lockDuration: 60_000 })
export class VideoProcessor extends WorkerHost {
  async process(job: Job<string>): Promise<void> {
    note("video", "started", job.data, release);
    while (!notes("finish").includes(job.data)) await sleep(10);
    note("video", "finished", job.data, release);
  }
}
