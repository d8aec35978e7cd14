import { Injectable, type OnModuleInit } from "@nestjs/common";
import { Cron, Interval, SchedulerRegistry, Timeout } from "@nestjs/schedule";
import { note } from "./notes";

@Injectable()
export class Clock implements OnModuleInit {
  constructor(private readonly registry: SchedulerRegistry) {}

  onModuleInit(): void {
    this.registry.addInterval(
      "dynamic",
      setInterval(() => note("timers", "dynamic", process.pid), 500),
    );
  }

  @Cron("* * * * * *")
  cron(): void {
    note("timers", "cron", process.pid);
  }

  @Interval(500)
  interval(): void {
    note("timers", "interval", process.pid);
    // The cron package of NestJS 10 stops a job for good if its next second passes while it computes the delay.
    for (const job of this.registry.getCronJobs().values()) job.start();
  }

  @Timeout(0)
  timeout(): void {
    note("timers", "timeout", process.pid);
  }
}
