import { Injectable, Logger } from "@nestjs/common";
import { Fail, type Job } from "goconsumer";
import { JobHandler } from "goconsumer/nestjs";
import { Ledger } from "./ledger";

@Injectable()
export class OrderJobs {
  private readonly logger = new Logger(OrderJobs.name);

  constructor(private readonly ledger: Ledger) {}

  @JobHandler("order.close")
  async close(job: Job<{ id?: number }>): Promise<{ closed: number }> {
    const { id } = job.payload;
    if (id === undefined) throw new Fail("payload has no id");
    await this.ledger.record(id);
    this.logger.log(`closed order ${id}`);
    return { closed: id };
  }
}
