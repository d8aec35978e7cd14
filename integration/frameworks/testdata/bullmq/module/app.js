// An application for the behaviour that BullMQ has no counterpart of. It applies its decorators by hand.
const { appendFileSync, existsSync, readFileSync } = require("node:fs");
const { join } = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { Module } = require("@nestjs/common");
const { currentJob } = require("goconsumer");
const { BullModule, JobHandler, OnWorkerEvent, Processor, WorkerHost } = require("goconsumer/nestjs");
const { Cluster } = require("ioredis");

const pathOf = (topic) => join(process.env.NOTES, topic);
const note = (topic, line) => appendFileSync(pathOf(topic), `${line}\n`);
const notes = (topic) => (existsSync(pathOf(topic)) ? readFileSync(pathOf(topic), "utf8").split("\n").slice(0, -1) : []);

function decorate(type, method, ...decorators) {
  Object.defineProperty(type.prototype, method, Reflect.decorate(decorators, type.prototype, method, Object.getOwnPropertyDescriptor(type.prototype, method)));
}

function Wrapped(_target, _name, { value, ...descriptor }) {
  function wrapper(...values) {
    return value.apply(this, values);
  }
  return { ...descriptor, value: wrapper };
}

class Mail extends WorkerHost {
  async process(job, _token, signal) {
    note(job.name, `run ${job.attemptsMade} ${JSON.stringify(job.data)}`);
    const runs = notes(job.name).filter((line) => line.startsWith("run")).length;
    if (runs <= job.data?.crashes) process.kill(process.pid, "SIGKILL");
    if (runs <= job.data?.failures) throw new Error("broken");
    if (job.name === "cancelled") await sleep(60_000, undefined, { signal });
    if (job.name === "reported") {
      await job.updateProgress({ page: 2 });
      await job.log("a line");
    }
    return job.name;
  }

  async completed(job) {
    if (job.name === "bad-listener") throw new Error("the listener is broken");
  }

  stalled() {
    note("stalls", "stalled");
  }

  drained() {
    note("drains", "drained");
  }

  error(error) {
    note("errors", error.message);
  }

  onModuleInit() {
    note("starts", process.argv[2]);
  }
}
Processor("mail")(Mail);
for (const event of ["completed", "stalled", "drained", "error"]) decorate(Mail, event, Wrapped, OnWorkerEvent(event));

class Ledger extends WorkerHost {
  async process(job) {
    if (job.name === "import") return await this.import(job);
    if (job.data.entry === 3 && job.attemptsMade === 0) throw new Error("the bank is away");
    note("posted", `${job.data.account} ${job.data.entry}`);
  }

  /** The first run saves until it yields, and catches that. */
  async import(job) {
    note("imports", `start ${job.attemptsStarted} after ${job.attemptsMade} attempts`);
    if (await currentJob().loadCheckpoint()) return;
    try {
      for (let row = 1; row < 10_000; row++) {
        await currentJob().saveCheckpoint(row);
        await sleep(10);
      }
    } catch {
      note("imports", "caught");
    }
  }
}
Processor("ledger", { concurrency: 4 })(Ledger);

class Handlers {
  found() {
    note("handled", "by its type");
  }
}
decorate(Handlers, "found", JobHandler("found"));

function newApplication() {
  const options = JSON.parse(process.env.CONNECTION);
  const connection = options.cluster ? new Cluster(options.cluster) : options;
  class App {}
  const root = BullModule.forRoot({ connection, prefix: process.env.APP_NAME });
  const queues = BullModule.registerQueue({ name: "mail" }, { name: "unread" }, { name: "ledger", priorities: [] });
  Module({ imports: [root, queues], providers: [Mail, Ledger, Handlers] })(App);
  return { App, connection };
}

module.exports = { newApplication, notes };
