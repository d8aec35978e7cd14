// The application starts its own host.
const { deepEqual, doesNotMatch, equal, match, ok, rejects } = require("node:assert/strict");
const { execFile, spawn } = require("node:child_process");
const { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { after, test } = require("node:test");
const { promisify } = require("node:util");
const { currentJob } = require("goconsumer");
const { Queue } = require("goconsumer/nestjs");
const { connection, setEnv, start, until } = require("./support");

const temporary = mkdtempSync("/tmp/nestjs-");
process.env.TMPDIR = temporary;
after(() => rmSync(temporary, { recursive: true }));

function children() {
  return readdirSync("/proc").filter(isChild).map(Number);
}

function isChild(pid) {
  try {
    return readFileSync(`/proc/${pid}/status`, "utf8").includes(`\nPPid:\t${process.pid}\n`);
  } catch {
    return false;
  }
}

function configure(t, text) {
  const path = join(process.env.NOTES, "added.yaml");
  writeFileSync(path, text);
  setEnv(t, "CONSUMER_CONFIG", path);
}

async function command(prefix, ...args) {
  const { stdout } = await promisify(execFile)("node_modules/.bin/consumer-nestjs", args, { env: { ...process.env, APP_NAME: prefix } });
  return stdout;
}

async function complete(queue, name) {
  const job = await queue.add(name, {});
  await until(() => job.isCompleted());
  return (await queue.getJob(job.id)).returnvalue;
}

test("two applications run their own jobs, take over nothing and leave nothing", async (t) => {
  const events = ["SIGTERM", "SIGINT", "SIGQUIT", "uncaughtException", "unhandledRejection", "exit"];
  const globals = () => [console.log, process.stdout.write, process.exit, ...events.map((event) => process.listeners(event))];
  const before = globals();
  const shop = await start(t, { prefix: "shop" }, () => "shop");
  const blog = await start(t, { prefix: "blog" }, () => "blog");
  deepEqual([await complete(shop.mail, "a"), await complete(blog.mail, "a")], ["shop", "blog"]);
  deepEqual(globals(), before);
  const modes = readdirSync(temporary).map((name) => statSync(join(temporary, name)).mode & 0o777);
  deepEqual(modes, [0o700, 0o700]);
  await shop.close();
  await complete(blog.mail, "b");
  await blog.close();
  deepEqual([children(), readdirSync(temporary), blog.log], [[], [], []]);
});

test("close waits for a job, also if the host has had a signal of its own", async (t) => {
  const seen = [];
  const app = await start(t, { prefix: "closing" }, async (job, _token, signal) => {
    if (job.name !== "long") return;
    seen.push("started");
    await until(() => seen.includes("released"));
    await app.other.add("follower", {});
    seen.push(`aborted: ${signal.aborted}`);
  });
  await app.mail.add("long", {});
  await until(() => seen.length > 0);
  process.kill(children()[0], "SIGTERM");
  const closed = app.close().then(() => seen.push("closed"));
  await until(async () => (await command("closing", "hosts")).includes("stopping"));
  seen.push("released");
  await closed;
  deepEqual(seen, ["started", "released", "aborted: false", "closed"]);
});

test("the job of a killed host is told, runs once and keeps its key, while other queues go on", async (t) => {
  configure(t, "processes: {mail: {ordering: key, order_by: payload.account}}");
  const seen = [];
  const handle = async (job, _token, signal) => {
    seen.push(job.name);
    if (job.name !== "first") return;
    await until(() => seen.includes("released"));
    seen.push(`aborted: ${signal.aborted}`);
  };
  const { log, mail, other } = await start(t, { prefix: "killed", priorities: [] }, handle, { concurrency: 4, lockDuration: 3000 });
  const [first, second] = await mail.addBulk(["first", "second"].map((name) => ({ name, data: { account: 7 } })));
  await until(() => seen.length > 0);
  process.kill(children()[0], "SIGKILL");
  await until(() => log.some((line) => /^error: .*SIGKILL/.test(line)));
  await complete(other, "elsewhere");
  await until(() => log.some((line) => line.includes("recovered")));
  await until(async () => (await mail.getActiveCount()) > 0);
  await complete(other, "elsewhere");
  seen.push("released");
  await until(() => second.isCompleted());
  deepEqual(seen, ["first", "elsewhere", "elsewhere", "released", "aborted: true", "second"]);
  ok(await first.isCompleted());
});

test("a job that gives up with its host continues from its checkpoint without an attempt", async (t) => {
  const handle = async (job, _token, signal) => {
    const checkpoint = await currentJob().loadCheckpoint();
    if (checkpoint) return [checkpoint, job.attemptsMade];
    await currentJob().saveCheckpoint(5, { wait: true });
    process.kill(children()[0], "SIGKILL");
    await until(() => signal.aborted);
    throw signal.reason;
  };
  const { mail } = await start(t, { prefix: "told" }, handle, { lockDuration: 3000 });
  deepEqual(await complete(mail, "import"), [5, 0]);
});

test("the job of a killed application counts as stalled", async (t) => {
  const crash = `require("./dist/support")
    .start({ after() {} }, { prefix: "crash" }, () => process.kill(process.pid, "SIGKILL"))
    .then(({ mail }) => mail.add("fatal", {}, { jobId: "fatal" }))`;
  await rejects(promisify(execFile)("node", ["-e", crash]), { signal: "SIGKILL" });
  // Nothing removes the socket of a killed application.
  for (const name of readdirSync(temporary)) rmSync(join(temporary, name), { recursive: true });
  const { mail } = await start(t, { prefix: "crash" }, (job) => [job.stalledCounter, job.attemptsMade]);
  await until(async () => (await mail.getJobState("fatal")) === "completed");
  deepEqual((await mail.getJob("fatal")).returnvalue, [1, 0]);
});

test("a closed worker takes no job, and the others go on", async (t) => {
  const { mail, other, worker } = await start(t, { prefix: "worker" });
  await complete(mail, "before");
  await worker.close();
  const job = await mail.add("after", {});
  await complete(other, "after");
  deepEqual([worker.isRunning(), (await mail.getJob(job.id)).attemptsStarted], [false, 0]);
});

test("an application starts and closes while Redis is down", async (t) => {
  t.mock.method(console, "error", () => {});
  const app = await start(t, { connection: { path: join(temporary, "no-redis") } });
  await until(() => app.log.some((line) => line.startsWith("warn: process.unreachable")));
  await app.close();
  deepEqual(children(), []);
});

test("a bad config stops the start", async (t) => {
  configure(t, "processes: {mail: {orderng: key}}");
  await rejects(start(t, {}), /processors cannot start.*added.yaml:1.*orderng/s);
  deepEqual([children(), readdirSync(temporary)], [[], []]);
});

test("without the binary, an application logs an error and adds jobs", async (t) => {
  setEnv(t, "PATH", temporary);
  const { log, mail } = await start(t, { prefix: "missing" });
  await mail.add("waiting", {});
  match(log[0], /^error: .*the program consumer cannot be run.*CONSUMER_PROCESSORS=off/s);
});

test("a worker entry or the variable keeps the processors out", async (t) => {
  setEnv(t, "CONSUMER_PROCESSORS", "");
  match((await start(t, {})).log.join(), /^log: The processors are left to .*worker.js/);
  process.env.CONSUMER_PROCESSORS = "off";
  deepEqual([(await start(t, {})).log, children()], [[], []]);
  process.env.CONSUMER_PROCESSORS = "no";
  await rejects(start(t, {}), /must be on or off/);
});

test("status is green without the database, for two hosts whose jobs wait for a limiter", async (t) => {
  configure(t, "processes: {mail: {backlog_warning: 1s}}\ntracking: {max_complete: 7}");
  const options = { limiter: { max: 2, duration: 3_600_000 } };
  await start(t, { prefix: "status" }, undefined, options);
  const { mail } = await start(t, { prefix: "status" }, undefined, options);
  const [job] = await mail.addBulk(Array(5).fill({ name: "limited", data: {} }));
  await until(async () => (await mail.getCompletedCount()) === 2 && Date.now() > job.timestamp + 4000);
  setEnv(t, "LIMITER", JSON.stringify(options.limiter));
  match(await command("status", "stats", "-o", "json"), /"ready": ?3/);
  doesNotMatch(await command("status", "status", "-o", "json"), /config_differs|old_backlog/);
});

test("a command finds a processor that a factory makes", async (t) => {
  setEnv(t, "PROCESSOR_FACTORY", "1");
  match(await command("factory", "list"), /mail/);
});

test("removeOnComplete also bounds the host's records", async (t) => {
  const { mail } = await start(t, { prefix: "bounded", defaultJobOptions: { removeOnComplete: { count: 5 } } });
  await mail.addBulk(Array(200).fill({ name: "brief", data: {} }));
  await complete(mail, "last");
  const countRecords = async () => (await command("bounded", "jobs", "ls", "--state=completed")).match(/brief|last/g).length;
  await until(async () => (await countRecords()) === 5);
  equal(await mail.getCompletedCount(), 5);
});

test("an operator can retry a job that has a long id and no name", async (t) => {
  const jobId = "x".repeat(400);
  const names = [];
  const { mail } = await start(t, { prefix: "long" }, (job) => {
    names.push(job.name);
    if (names.length === 1) throw new Error("broken");
  });
  const job = await mail.add("", {}, { jobId });
  await until(async () => (await command("long", "jobs", "ls", "--state=dead", "-o", "json")).includes(jobId));
  await command("long", "jobs", "retry", jobId);
  await until(() => job.isCompleted());
  deepEqual(names, ["", ""]);
});

test("an operator sees a job's own attempts as its limit", async (t) => {
  const { mail } = await start(t, { prefix: "attempts" }, () => Promise.reject(new Error("broken")));
  await mail.addBulk([{ name: "thrice", data: {}, opts: { attempts: 3 } }, { name: "once", data: {} }]);
  const listDead = () => command("attempts", "jobs", "ls", "--state=dead");
  await until(async () => (await listDead()).match(/broken/g)?.length === 2);
  match(await listDead(), /thrice.* 3\/3 /);
  match(await listDead(), /once.* 1\/1 /);
});

for (const cause of ["frozen", "blocking"]) {
  test(`a silent instance gets no jobs, and repeats none when it returns: ${cause}`, async (t) => {
    const instance = spawn("node", ["dist/instance.js", cause], { stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => instance.kill("SIGKILL"));
    let ranThere = "";
    instance.stdout.on("data", (text) => (ranThere += text));
    const mail = new Queue("mail", { connection, prefix: cause });
    t.after(() => mail.close());
    const first = await mail.add(cause, {});
    await until(() => ranThere !== "");
    if (cause === "frozen") instance.kill("SIGSTOP");
    await until(async () => (await command(cause, "hosts", "-o", "json")).includes("no heartbeat"));

    await mail.addBulk(Array(40).fill({ name: "short", data: {} }));
    const ranHere = [];
    const { close } = await start(t, { prefix: cause }, (job) => ranHere.push(job.name));
    await until(() => ranHere.length === 40);
    await close();

    instance.kill("SIGCONT");
    instance.stdin.end();
    await until(() => first.isCompleted());
    await complete(mail, "later");
    await until(() => ranThere.includes("later"));
    deepEqual([ranThere, ranHere], [`${cause}\nlater\n`, Array(40).fill("short")]);
  });
}
