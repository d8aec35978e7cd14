// Starts applications that run their processors themselves.
const { ok } = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { Module } = require("@nestjs/common");
const { NestFactory } = require("@nestjs/core");
const { BullModule, getQueueToken, Processor, WorkerHost } = require("goconsumer/nestjs");

const connection = JSON.parse(process.env.CONNECTION);
// This directory has a worker entry.
process.env.CONSUMER_PROCESSORS = "on";

async function until(check, patienceMs = 50_000) {
  const deadline = Date.now() + patienceMs;
  while (!(await check())) {
    ok(Date.now() < deadline, `gave up waiting for ${check}`);
    await sleep(10);
  }
}

function setEnv(t, name, value) {
  const before = process.env[name] ?? "";
  process.env[name] = value;
  t.after(() => {
    process.env[name] = before;
  });
}

/** The application has the queues mail and other, whose processors call handle. */
async function start(t, root, handle = () => {}, options = {}) {
  const providers = ["mail", "other"].map((name) => {
    class Handler extends WorkerHost {
      process = handle;
    }
    Processor(name, options)(Handler);
    return Handler;
  });
  class App {}
  Module({ imports: [BullModule.forRoot({ connection, ...root }), BullModule.registerQueue({ name: "mail" }, { name: "other" })], providers })(App);
  const log = [];
  const writer = (level) => (message, ...rest) => rest.includes("Consumer") && log.push(`${level}: ${message}`);
  const logger = { log: writer("log"), warn: writer("warn"), error: writer("error") };
  const app = await NestFactory.createApplicationContext(App, { logger, abortOnError: false });
  let closing;
  const close = () => {
    closing ??= app.close();
    return closing;
  };
  t.after(close);
  return { close, log, mail: app.get(getQueueToken("mail")), other: app.get(getQueueToken("other")), worker: app.get(providers[0]).worker };
}

module.exports = { connection, setEnv, start, until };
