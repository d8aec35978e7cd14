// The jobs that a team adds to the project of nest new.
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { Controller, Get, Module, Param, Post, Scope } from "@nestjs/common";
import { trace } from "@opentelemetry/api";
import { setUser } from "@sentry/nestjs";
import { BullModule, InjectQueue, Job, OnWorkerEvent, Processor, Queue, WorkerHost } from "goconsumer/nestjs";

function note(topic: string, line: string): void {
  appendFileSync(join(process.env.NOTES ?? "", topic), `${line}\n`);
}

@Processor("mail", { concurrency: 2 })
class MailProcessor extends WorkerHost {
  async process(job: Job<{ number: number }>): Promise<void> {
    trace.getTracer("shop").startSpan(`render mail ${job.data.number}`).end();
    if (job.name === "bounce" && job.data.number === 0) setUser({ id: "first-customer" });
    if (job.name === "bounce") throw new Error(`mail ${job.data.number} has bounced`);
    note("ran", `${this.worker.name} ${this.worker.concurrency}`);
  }

  @OnWorkerEvent("completed")
  completed(): void {
    note("completed", this.worker.name);
  }
}

@Processor({ name: "scoped", scope: Scope.REQUEST })
class ScopedProcessor extends WorkerHost {
  async process(): Promise<void> {
    note("ran", `${this.worker.name} ${this.worker.concurrency}`);
  }
}

@Controller()
class MailController {
  constructor(
    @InjectQueue("mail") private readonly mail: Queue,
    @InjectQueue("scoped") private readonly scoped: Queue,
  ) {}

  @Get("up")
  up(): void {}

  @Post("mail/:name")
  async addFive(@Param("name") name: string): Promise<void> {
    for (let number = 0; number < 5; number++) await this.mail.add(name, { number });
  }

  @Post("scoped")
  async addScoped(): Promise<void> {
    await this.scoped.add("scoped", {});
  }
}

@Module({
  imports: [
    BullModule.forRoot({ connection: { host: "127.0.0.1", port: Number(process.env.REDIS_PORT) } }),
    BullModule.registerQueue({ name: "mail" }, { name: "scoped" }),
  ],
  controllers: [MailController],
  providers: [MailProcessor, ScopedProcessor],
})
export class MailModule {}
