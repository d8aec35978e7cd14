// These tests need a running host.
const { deepEqual, equal, ok } = require("node:assert/strict");
const { execFile, execFileSync } = require("node:child_process");
const { after, beforeEach, describe, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { promisify } = require("node:util");
const { Queue } = require("goconsumer/nestjs");
const { connection, queues } = require("./app");

const config = execFileSync("node", ["app.js", "config"]);
const hour = 3_600_000;
const data = { account: "a" };
const idsOf = (jobs) => jobs.map((job) => job.id);

async function consumer(...args) {
  const running = promisify(execFile)("consumer", [...args, "--app-config=-"]);
  running.child.stdin.end(config);
  return (await running).stdout;
}

async function until(check) {
  const deadline = Date.now() + 50_000;
  while (!(await check())) {
    ok(Date.now() < deadline, `gave up waiting for ${check}`);
    await sleep(20);
  }
}

function testQueue({ name, priorities }) {
  const queue = new Queue(name, { connection, priorities });
  const operate = (...args) => consumer(...args, `--process=${name}`);
  const keys = async (pattern) => await (await queue.client).keys(`bull:consumer:${pattern}`);
  const settled = (id, state) => until(async () => (await queue.getJobState(id)) === state && (await queue.getActiveCount()) === 0);

  /** Every test has one further delayed job, so that the queue is never empty. */
  async function expectCounts(want) {
    await until(async () => (await queue.getActiveCount()) === 0);
    const counts = await queue.getJobCounts();
    counts.delayed--;
    deepEqual(Object.fromEntries(Object.entries(counts).filter(([, count]) => count !== 0)), want);
  }

  const addBystander = () => queue.add("succeed", { account: "other" }, { delay: 9 * hour });

  async function addRetrying(jobId, options) {
    await queue.add("fail", data, { jobId, attempts: 2, backoff: hour, ...options });
    await settled(jobId, "delayed");
  }

  async function addFailed(jobId) {
    await queue.add("fail", data, { jobId });
    await settled(jobId, "failed");
  }

  async function expectToRun(jobId, options) {
    await queue.add("succeed", data, { jobId, ...options });
    equal((await queue.getJob(jobId))?.name, "succeed");
    await queue.resume();
    await settled(jobId, "completed");
  }

  /** Returns once the host has stopped fetching, so that the counts stand still. */
  async function pause() {
    await queue.pause();
    await until(async () => {
      const response = await fetch(`http://${process.env.ADMIN}/readyz`);
      const { processes } = await response.json();
      return processes.some((status) => status.process === name && status.paused);
    });
  }

  async function addWaiting(options) {
    await pause();
    const jobs = await queue.addBulk(options.map((opts, i) => ({ name: "succeed", data: { account: opts.priority ? "a" : `a${i % 3}` }, opts })));
    if (name !== "plain") await until(async () => (await keys(`ready:{${name}}*`)).every((key) => key.includes(":keys:")));
    return jobs;
  }

  beforeEach(async () => {
    await queue.drain(true);
    for (const state of ["completed", "failed"]) await queue.clean(0, 0, state);
    await queue.resume();
    await addBystander();
  });
  after(() => queue.close());

  test("waiting jobs are counted, found, added once, removed and drained", async () => {
    const jobs = await addWaiting(Array.from({ length: 49 }, (_, i) => ({ jobId: `job-${i}` })));
    await queue.add("duplicate", data, { jobId: "job-7" });
    await expectCounts({ paused: 49 });
    equal((await queue.getJob("job-7")).name, "succeed");
    const pages = [await queue.getWaiting(0, 19), await queue.getWaiting(20, 99)];
    deepEqual(idsOf(pages.flat()).sort(), idsOf(jobs).sort());
    await queue.remove("job-7");
    equal((await queue.clean(0, 8, "paused")).length, 8);
    await expectCounts({ paused: 40 });
    await queue.drain();
    await expectCounts({});
    await expectToRun("job-48");
    await expectCounts({ completed: 1 });
    deepEqual(await keys(`removed:{${name}}*`), []);
  });

  const removals = {
    "jobs cancel": (id) => operate("jobs", "cancel", id),
    "jobs cancel with a filter": () => operate("jobs", "cancel", "--state=retrying", "--yes"),
    "jobs rm": (id) => operate("jobs", "rm", id),
    empty: () => operate("empty", "--yes").then(addBystander),
    "remove()": (id) => queue.remove(id),
  };
  for (const [action, remove] of Object.entries(removals)) {
    test(`after ${action}, a retry is gone and its ids are free`, async () => {
      const id = `${name} ${action}`;
      const options = { deduplication: { id: "once" } };
      await addRetrying(id, options);
      await expectCounts({ delayed: 1 });
      await remove(id);
      deepEqual([await queue.getJob(id), (await queue.getJobLogs(id)).count], [undefined, 0]);
      await expectCounts({});
      await expectToRun(id, options);
    });
  }

  for (const command of ["cancel ID", "rm ID", "cancel --type=unseen --yes"]) {
    test(`jobs ${command} finds a job that no host has received`, async () => {
      const jobId = `${name} unseen`;
      await queue.add("unseen", data, { jobId, delay: hour });
      await operate("jobs", ...command.split(" ").map((word) => (word === "ID" ? jobId : word)));
      await expectCounts({});
      await expectToRun(jobId);
    });
  }

  test("empty frees the id of a job that has never run", async () => {
    await addWaiting([{ jobId: "emptied" }]);
    await operate("empty", "--yes");
    await addBystander();
    await expectToRun("emptied");
  });

  test("a job that is cancelled while it runs frees its id", async () => {
    const job = await queue.add("hang", data, { jobId: `${name}-running` });
    await until(async () => (await operate("jobs", "ls", "--state=running")).includes(job.id));
    await operate("jobs", "cancel", job.id);
    await settled(job.id, "failed");
    await expectToRun(job.id);
  });

  test("jobs retry leaves one job, which keeps its attempts", async () => {
    const id = `${name}-retried`;
    await addRetrying(id);
    await operate("jobs", "retry", id);
    await settled(id, "failed");
    equal((await queue.getJob(id)).attemptsMade, 2);
    await expectCounts({ failed: 1 });
  });

  test("finished jobs follow purge, rm, replay and retry", async () => {
    const [purged, removed, replayed, erased, repeated] = ["purged", "removed", "replayed", "erased", "repeated"].map((id) => `${name}-${id}`);
    for (const id of [purged, removed, replayed]) await addFailed(id);
    for (const id of [erased, repeated]) await expectToRun(id);
    await pause();
    await operate("dlq", "purge", `--ids=${purged}`);
    await operate("jobs", "rm", removed, erased);
    await operate("dlq", "replay", replayed);
    await operate("jobs", "retry", repeated);
    await expectCounts({ paused: 2 });
    deepEqual(idsOf(await queue.getWaiting()), [replayed, repeated]);
    await expectToRun(purged);
    await expectCounts({ completed: 2, failed: 1 });
  });

  test("jobs leave and return with a move", async () => {
    const dead = `${name}-dead`;
    await addFailed(dead);
    const [job] = await addWaiting([{}]);
    // Under a strict order, a move is refused until the host's heartbeat shows the pause.
    await until(async () => {
      const { hosts } = JSON.parse(await consumer("hosts", "--output=json"));
      return hosts.flatMap((host) => host.processes).every((status) => status.process !== name || status.state === "paused");
    });
    await consumer("move", `--from=${name}`, `--to=parked-${name}`, "--dead");
    await addBystander();
    await expectCounts({});
    equal(await job.getState(), "unknown");
    await consumer("move", `--from=parked-${name}`, `--to=${name}`, "--dead");
    await expectCounts({ paused: 1, delayed: 1, failed: 1 });
    deepEqual([await job.getState(), await queue.getJobState(dead)], ["waiting", "failed"]);
  });

  test("removeOnComplete bounds the records and logs", async () => {
    const jobs = await queue.addBulk(Array(30).fill({ name: "succeed", data, opts: { removeOnComplete: { count: 5 } } }));
    await settled(jobs.at(-1).id, "completed");
    await expectCounts({ completed: 5 });
    deepEqual([(await keys(`job:{${name}}:*`)).length, (await keys(`log:{${name}}:*`)).length], [6, 5]);
  });

  if (priorities) return;
  test("computed priorities run in their order, after the jobs without one", async () => {
    const jobs = await addWaiting([70, 3, 2_097_152, 0, 70, 12, 1, 69].map((priority) => ({ priority })));
    const [plain, ...prioritized] = idsOf(jobs.sort((a, b) => a.priority - b.priority));
    await expectCounts({ paused: 1, prioritized: 7 });
    deepEqual(idsOf(await queue.getPrioritized()), prioritized);
    await queue.resume();
    await until(async () => (await queue.getCompletedCount()) === 8);
    const completed = await queue.getCompleted();
    deepEqual(idsOf(completed.sort((a, b) => a.returnvalue - b.returnvalue)), [plain, ...prioritized]);
  });
}

describe("the library reports what has happened to a queue", { concurrency: true }, () => {
  for (const options of queues) describe(options.name, { concurrency: 1 }, () => testQueue(options));
});
