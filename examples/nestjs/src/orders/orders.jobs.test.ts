import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { BadRequestException, Controller, Inject, Injectable, type Provider, Scope } from "@nestjs/common";
import { REQUEST } from "@nestjs/core";
import { Test } from "@nestjs/testing";
import { Job, Worker } from "goconsumer";
import { JobHandler, JobsModule } from "goconsumer/nestjs";
import { Ledger } from "./ledger";
import { OrderJobs } from "./orders.jobs";

async function workerWith(...providers: Provider[]): Promise<Worker> {
  const app = await Test.createTestingModule({ imports: [JobsModule], providers }).compile();
  await app.init();
  return app.get(Worker);
}

test("closing an order records it", async () => {
  const recorded: number[] = [];
  const worker = await workerWith(OrderJobs, { provide: Ledger, useValue: { record: (id: number) => recorded.push(id) } });
  deepEqual((await worker.runJob({ type: "order.close", payload: { id: 7 } })).result, { closed: 7 });
  equal((await worker.runJob({ type: "order.close" })).status, "FAIL");
  deepEqual(recorded, [7]);
});

test("a request-scoped provider is created for each job", async () => {
  @Injectable({ scope: Scope.REQUEST })
  class TenantJobs {
    constructor(@Inject(REQUEST) private readonly job: Job) {}

    @JobHandler("tenant")
    tenant(): unknown {
      return this.job.meta.tenant;
    }
  }
  const worker = await workerWith(TenantJobs);
  for (const tenant of ["a", "b"]) equal((await worker.runJob({ type: "tenant", meta: { tenant } })).result, tenant);
});

test("the error of a job has the messages of a validation", async () => {
  const record = () => Promise.reject(new BadRequestException(["id is unknown", "id is odd"]));
  const worker = await workerWith(OrderJobs, { provide: Ledger, useValue: { record } });
  match((await worker.runJob({ type: "order.close", payload: { id: 7 } })).error ?? "", /id is unknown; id is odd/);
});

test("transient providers, controllers, repeated decorators and bulk handlers work", async () => {
  @Injectable({ scope: Scope.TRANSIENT })
  class TransientJobs {
    constructor(private readonly ledger: Ledger) {}

    @JobHandler("first")
    @JobHandler("second")
    run(): unknown {
      return this.ledger;
    }
  }
  @Controller()
  class Visits {
    @JobHandler("visit", { bulk: true })
    record(jobs: Job[]): number[] {
      return jobs.map(() => jobs.length);
    }
  }
  const providers = [TransientJobs, { provide: Ledger, useValue: "injected" }];
  const app = await Test.createTestingModule({ imports: [JobsModule], controllers: [Visits], providers }).compile();
  await app.init();
  const outcomes = await app.get(Worker).runBulk(["first", "second", "visit", "visit"].map((type) => ({ type })));
  const results = outcomes.map(({ result }) => result);
  deepEqual(results, ["injected", "injected", 2, 2]);
});

test("a handler survives a decorator that wraps it", async () => {
  const Timed: MethodDecorator = (_target, _name, descriptor: PropertyDescriptor) => {
    const method = descriptor.value;
    descriptor.value = function (this: unknown, job: Job) {
      return `timed ${method.call(this, job)}`;
    };
  };
  @Injectable()
  class WrappedJobs {
    @Timed
    @JobHandler("wrapped")
    run(job: Job): string {
      return job.type;
    }
  }
  const worker = await workerWith(WrappedJobs);
  equal((await worker.runJob({ type: "wrapped" })).result, "timed wrapped");
});

test("a provider from a factory has its handlers once, also with an alias", async () => {
  const ledger = { record: async () => {} } as unknown as Ledger;
  const worker = await workerWith({ provide: OrderJobs, useFactory: () => new OrderJobs(ledger) }, { provide: "alias", useExisting: OrderJobs });
  equal((await worker.runJob({ type: "order.close", payload: { id: 7 } })).status, "SUCCESS");
});
