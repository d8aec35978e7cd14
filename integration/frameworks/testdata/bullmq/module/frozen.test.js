// An instance of the application stops while its host goes on.
const { deepEqual, equal } = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { connect, createServer } = require("node:net");
const { describe, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue } = require("goconsumer/nestjs");
const { SocketChannel } = require("../node_modules/goconsumer/lib/socket-channel.cjs");
const { connection, start, until } = require("./support");

const defaultLockMs = 30_000;

/** Resolves when the instance has run a job of each queue. */
async function startInstance(t, prefix, concurrency, lockDuration = defaultLockMs) {
  const child = spawn("node", ["dist/instance.js", prefix, concurrency, lockDuration], { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  let ran = "";
  child.stdout.on("data", (text) => (ran += text));
  const queues = ["mail", "other"].map((name) => new Queue(name, { connection, prefix }));
  t.after(() => Promise.all(queues.map((queue) => queue.close())));
  for (const queue of queues) {
    const first = await queue.add("first", {});
    await until(() => first.isCompleted());
  }
  return { child, queues, ran: () => ran };
}

describe("after a long silence", { concurrency: true }, () => {
  // With 50 for each of its two queues, the instance can fill every slot of its pool.
  for (const [load, concurrency] of [["steady", 10], ["full", 50]]) {
    test(`the jobs of a stopped instance go to another, and it starts none of them later: ${load}`, async (t) => {
      const { child, queues, ran } = await startInstance(t, load, concurrency);
      const [mail, other] = queues;
      const running = await mail.add("endless", {});
      await until(() => ran().includes("endless"));

      child.kill("SIGSTOP");
      // The host sends some of these before it notices the silence.
      for (const queue of queues) await queue.addBulk(Array(100).fill({ name: "short", data: {} }));
      const ranHere = [];
      const { close } = await start(t, { prefix: load }, (job) => ranHere.push(`${job.queueName} ${job.id}`), { concurrency });
      await until(async () => (await mail.getCompletedCount()) + (await other.getCompletedCount()) === 203, 4 * defaultLockMs);
      await close();
      deepEqual([ranHere.length, new Set(ranHere).size], [201, 201]);
      equal((await mail.getJob(running.id)).stalledCounter, 1);

      child.kill("SIGCONT");
      const later = await mail.add("later", {});
      await until(() => later.isCompleted());
      await until(() => ran().includes("later"));
      equal(ran(), "first\nfirst\nendless\nlater\n");
      equal(await running.getState(), "completed");
    });
  }

  test("the jobs of an instance that hangs outside any job go to another", async (t) => {
    const { child, queues, ran } = await startInstance(t, "hung", 10, 5000);
    const jobs = await queues[0].addBulk(Array(10).fill({ name: "endless", data: {} }));
    await until(() => ran().match(/endless/g)?.length === jobs.length);
    child.kill("SIGUSR2");
    const stalls = [];
    await start(t, { prefix: "hung" }, (job) => stalls.push(job.stalledCounter));
    await until(() => stalls.length === jobs.length, 4 * defaultLockMs);
    deepEqual(stalls, Array(jobs.length).fill(1));
  });

  test("a job that blocks the event loop for less than its lockDuration runs once", async (t) => {
    const { child, queues, ran } = await startInstance(t, "blocked", 10, 4 * defaultLockMs);
    const job = await queues[0].add("blocking", {});
    await until(() => ran().includes("blocking"));
    const ranHere = [];
    await start(t, { prefix: "blocked" }, ({ name }) => ranHere.push(name));
    await sleep(defaultLockMs + 15_000);
    child.stdin.end();
    await until(() => job.isCompleted());
    deepEqual([ran(), ranHere], ["first\nfirst\nblocking\n", []]);
  });
});

// The event loop can pass on the socket's data before it runs the overdue heartbeat.
test("after a pause, a job is read only if the host has kept the connection", async (t) => {
  const server = createServer().listen("frozen.sock");
  t.after(() => server.close());
  const read = [];
  const ends = [];
  for (const name of ["kept", "closed"]) {
    const host = connect("frozen.sock").on("error", () => {});
    t.after(() => host.destroy());
    const [socket] = await once(server, "connection");
    void new SocketChannel(socket).listen((line) => read.push(line));
    ends.push({ name, host, socket });
  }
  ends[1].host.destroy();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2500);
  for (const { name, socket } of ends) socket.emit("data", `${name}\n`);
  deepEqual(read, ["kept"]);
});
