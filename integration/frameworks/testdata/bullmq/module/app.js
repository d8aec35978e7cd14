// An application for the behaviour that BullMQ has no counterpart of. It applies its decorators by hand.
const { appendFileSync, existsSync, readFileSync } = require("node:fs");
const { join } = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { Module } = require("@nestjs/common");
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
  Module({ imports: [root, BullModule.registerQueue({ name: "mail" }, { name: "unread" })], providers: [Mail, Handlers] })(App);
  return { App, connection };
}

module.exports = { newApplication, notes };
