// The same processor on a plain queue and on two keyed ones. As a program, this file is the host's worker.
const { setTimeout: sleep } = require("node:timers/promises");
const { Module } = require("@nestjs/common");
const { BullModule, Processor, runWorker, WorkerHost } = require("goconsumer/nestjs");

const connection = { url: process.env.REDIS_URL };
const queues = [{ name: "plain" }, { name: "fair" }, { name: "ordered", priorities: [] }];

function processorOf({ name }) {
  let runs = 0;
  class Scripted extends WorkerHost {
    async process(job, _token, signal) {
      await job.log("started");
      if (job.name === "fail") throw new Error("broken");
      if (job.name === "hang") await sleep(600_000, undefined, { signal });
      return ++runs;
    }
  }
  Processor(name)(Scripted);
  return Scripted;
}

class App {}
Module({ imports: [BullModule.forRoot({ connection }), BullModule.registerQueue(...queues)], providers: queues.map(processorOf) })(App);

if (require.main === module) runWorker(App);
module.exports = { connection, queues };
