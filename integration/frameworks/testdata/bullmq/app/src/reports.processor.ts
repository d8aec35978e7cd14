import { setTimeout as sleep } from "node:timers/promises";
import { JOB_REF, Processor, WorkerHost } from "@nestjs/bullmq";
import { Inject, Scope } from "@nestjs/common";
import type { Job } from "bullmq";
import { note } from "./notes";

@Processor("reports")
export class ReportsProcessor extends WorkerHost {
  async process(job: Job): Promise<void> {
    note("reports", job.name);
    // Jobs that finish in the same millisecond are cleaned in the order of their ids.
    await sleep(5);
  }
}

@Processor({ name: "tenant", scope: Scope.REQUEST }, { limiter: { max: 1, duration: 300 } })
export class TenantProcessor extends WorkerHost {
  constructor(@Inject(JOB_REF) private readonly job: Job) {
    super();
  }

  async process(): Promise<void> {
    note("tenants", this.job.data.tenant);
  }
}
