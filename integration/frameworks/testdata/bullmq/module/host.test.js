// These tests need a running host.
const { deepEqual, equal, match, ok, rejects } = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { after, before, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { NestFactory } = require("@nestjs/core");
const { getQueueToken } = require("goconsumer/nestjs");
const { newApplication, notes } = require("./app");

const { App, connection } = newApplication();
let app;
let mail;

before(async () => {
  app = await NestFactory.createApplicationContext(App, { logger: ["error"] });
  mail = app.get(getQueueToken("mail"));
});

after(async () => {
  await app.close();
  connection.disconnect?.();
});

function consumer(...args) {
  return execFileSync("consumer", [...args, '--app-config=["node","dist/worker.js","config"]'], { encoding: "utf8", stdio: "pipe" });
}

async function until(check) {
  const deadline = Date.now() + 50_000;
  while (!(await check())) {
    ok(Date.now() < deadline, `gave up waiting for ${check}`);
    await sleep(10);
  }
}

async function settled(job, state) {
  await until(async () => (await job.getState()) === state && (await mail.getActiveCount()) === 0);
  return await mail.getJob(job.id);
}

test("the host finds the queue, and its job goes to the processor although a handler has its name", async () => {
  const job = await settled(await mail.add("found", null), "completed");
  equal(job.returnvalue, "found");
  deepEqual([notes("found"), notes("handled")], [["run 0 null"], []]);
  await until(() => notes("drains").length > 0);
});

test("a job whose worker dies runs again without using an attempt, but only once", async () => {
  const survivor = await settled(await mail.add("one-crash", { crashes: 1 }), "completed");
  deepEqual([survivor.attemptsMade, survivor.attemptsStarted, notes("stalls").length], [1, 2, 1]);
  const poison = await settled(await mail.add("poison", { crashes: 9 }), "failed");
  match(poison.failedReason, /stalled more than allowable limit/);
  equal(notes("poison").length, 2);
});

test("a wrapped listener that throws is reported and does not repeat its job", async () => {
  await settled(await mail.add("bad-listener", {}, { attempts: 2 }), "completed");
  await until(() => notes("errors").length > 0);
  deepEqual([notes("bad-listener").length, notes("errors")], [1, ["the listener is broken"]]);
});

test("tracking has the job's progress, log and result", async () => {
  const job = await settled(await mail.add("reported", {}), "completed");
  const record = JSON.parse(consumer("jobs", "show", job.id, "-o", "json"));
  deepEqual([record.state, record.progress.data, record.result], ["complete", { page: 2 }, "reported"]);
  match(consumer("jobs", "logs", job.id), /a line/);
});

test("a replayed dead letter starts at its first attempt", async () => {
  const job = await settled(await mail.add("replayed", { failures: 1 }), "failed");
  consumer("dlq", "replay", "--process=mail", `--ids=${job.id}`);
  equal((await settled(job, "completed")).attemptsMade, 1);
  ok(!(await mail.getFailed()).some(({ id }) => id === job.id));
});

test("a cancelled job fails without a retry", async () => {
  const job = await mail.add("cancelled", {}, { attempts: 3 });
  await until(() => notes("cancelled").length > 0);
  consumer("jobs", "cancel", job.id);
  await settled(job, "failed");
  equal(notes("cancelled").length, 1);
});

test("a job of another program reaches the processor", async () => {
  const id = consumer("publish", "--process=mail", "--type=foreign", '--payload={"a":1}', "--meta=bullQueue=mail").trim();
  await until(async () => (await mail.getJobState(id)) === "completed");
  deepEqual(notes("foreign"), ['run 0 {"a":1}']);
});

test("no job starts after pause, which the host shares", async () => {
  await mail.pause();
  const job = await mail.add("paused", {}, { jobId: "emptied" });
  await until(async () => (await mail.getWaitingCount()) === 1);
  match(consumer("stats", "-o", "json"), /"paused": ?true/);
  deepEqual(notes("paused"), []);

  // A job that an operator removes frees its id.
  consumer("empty", "--process=mail", "--yes");
  await mail.add("paused", "again", { jobId: "emptied" });
  consumer("resume", "--process=mail");
  await settled(job, "completed");
  deepEqual(notes("paused"), ['run 0 "again"']);
});

test("a priority is refused where the queue rules it out", async () => {
  await rejects(app.get(getQueueToken("ledger")).add("urgent", {}, { priority: 1 }), /priorities: \[\]/);
});

test("a deduplication with a ttl outlasts its job", async () => {
  const options = { deduplication: { id: "throttled", ttl: 600_000 } };
  const first = await settled(await mail.add("throttled", {}, options), "completed");
  equal((await mail.add("throttled", {}, options)).id, first.id);
});

test("a batch with an invalid job adds none, and a large one keeps its order", async () => {
  const unread = app.get(getQueueToken("unread"));
  const jobs = Array.from({ length: 1200 }, (_, data) => ({ name: "n", data }));
  const refusal = await unread.addBulk([...jobs, { name: "n", data: "long", opts: { sizeLimit: 2 } }]).catch((error) => error);
  match(refusal.message, /sizeLimit/);
  equal(await unread.count(), 0);
  await unread.addBulk(jobs);
  const dataOf = (found) => found.map((job) => job.data);
  deepEqual(dataOf(await unread.getWaiting()), dataOf(jobs));
  deepEqual(dataOf(await unread.getJobs("waiting", 1, 2)), [1198, 1197]);
  await unread.drain();
  equal(await unread.count(), 0);
});

test("reading the config runs no lifecycle hook, and the config sets no time limit", () => {
  match(consumer("config", "show"), /handler_timeout\W+0s/);
  ok(!notes("starts").includes("config"));
});
