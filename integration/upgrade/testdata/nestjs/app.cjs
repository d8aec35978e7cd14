// An application on the library in $LIBRARY. Its argument is one of the steps below, or that of a worker.
"use strict";
const assert = require("node:assert/strict");
const { createRequire } = require("node:module");
const { setTimeout: sleep } = require("node:timers/promises");
const { Module } = require("@nestjs/common");

const requireLibrary = createRequire(`${process.env.LIBRARY}/package.json`);
const { BullModule, Processor, Queue, runWorker, WorkerHost } = requireLibrary("goconsumer/nestjs");

// The records become fixtures, which must not have the paths of a stack trace.
Error.stackTraceLimit = 0;

const connection = { url: process.env.REDIS_URL };
const hour = 3_600_000;
const text = "größer <&>";

class Mail extends WorkerHost {
  async process(job) {
    await job.updateProgress({ page: 2 });
    await job.log(text);
    if (job.name === "flaky" && job.attemptsMade === 0) throw new Error("broken");
    return { sent: job.data };
  }
}
Processor("mail")(Mail);

class App {}
Module({ imports: [BullModule.forRoot({ connection }), BullModule.registerQueue({ name: "mail" })], providers: [Mail] })(App);

/** The test ends the program if this takes too long. */
async function awaitAttempts(queue, id, attempts) {
  for (;;) {
    const job = await queue.getJob(id);
    if (job.attemptsMade >= attempts) return job;
    await sleep(50);
  }
}

const steps = {
  async run(queue) {
    await queue.add("send", { text }, { jobId: "completed" });
    await queue.add("flaky", text, { jobId: "failed" });
    await queue.add("flaky", text, { jobId: "retrying", attempts: 2, backoff: hour });
    for (const id of ["completed", "failed", "retrying"]) await awaitAttempts(queue, id, 1);
  },

  async enqueue(queue) {
    await queue.add("send", text, { jobId: "waiting" });
    await queue.add("send", text, { jobId: "delayed", delay: hour, deduplication: { id: "once" } });
    await queue.add("numbered", text, { delay: hour });
  },

  async print(queue) {
    const jobs = {};
    for (const job of await queue.getJobs()) {
      jobs[job.id] = { ...job, state: await job.getState(), logs: await queue.getJobLogs(job.id) };
    }
    assert.equal(Object.keys(jobs).length, 6);
    console.log(JSON.stringify({ jobs, counts: await queue.getJobCounts() }));
  },

  async finish(queue) {
    const numbered = (await queue.getDelayed()).find((job) => job.name === "numbered");
    const next = await queue.add("numbered", text);
    assert.equal(Number(next.id), Number(numbered.id) + 1);
    const duplicate = await queue.add("send", text, { deduplication: { id: "once" } });
    assert.equal(duplicate.id, "delayed");

    const delayed = await queue.getJob("delayed");
    await delayed.promote();
    const failed = await queue.getJob("failed");
    await failed.retry();
    for (const [id, attempts] of Object.entries({ waiting: 1, delayed: 1, failed: 2 })) {
      const job = await awaitAttempts(queue, id, attempts);
      assert.deepEqual(job.returnvalue, { sent: text }, id);
    }
  },
};

async function main() {
  const step = steps[process.argv[2]];
  if (!step) return await runWorker(App);
  const queue = new Queue("mail", { connection });
  await step(queue);
  await queue.close();
}

main();
