// An instance of the application stops while its host goes on.
const { deepEqual, equal } = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { connect, createServer } = require("node:net");
const { test } = require("node:test");
const { Queue } = require("goconsumer/nestjs");
const { SocketChannel } = require("../node_modules/goconsumer/lib/socket-channel.cjs");
const { connection, start, until } = require("./support");

// With 50 for each of its two queues, the instance can fill every slot of its pool.
for (const [cause, concurrency] of [["traffic", 10], ["full", 50]]) {
  test(`the jobs of a frozen instance go to another, and it starts none of them later: ${cause}`, async (t) => {
    const options = { concurrency, lockDuration: 5000, stalledInterval: 1000 };
    const instance = spawn("node", ["dist/instance.js", cause, JSON.stringify(options)], { stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => instance.kill("SIGKILL"));
    let ranThere = "";
    instance.stdout.on("data", (text) => (ranThere += text));
    const queues = ["mail", "other"].map((name) => new Queue(name, { connection, prefix: cause }));
    t.after(() => Promise.all(queues.map((queue) => queue.close())));
    const [mail, other] = queues;
    const first = await Promise.all(queues.map((queue) => queue.add("first", {})));
    for (const job of first) await until(() => job.isCompleted());
    const running = await mail.add("endless", {});
    await until(() => ranThere.includes("endless"));

    instance.kill("SIGSTOP");
    // The host sends some of these before it notices the silence.
    for (const queue of queues) await queue.addBulk(Array(100).fill({ name: "short", data: {} }));
    const ranHere = [];
    const { close } = await start(t, { prefix: cause }, (job) => ranHere.push(job.id), options);
    await until(async () => (await mail.getCompletedCount()) + (await other.getCompletedCount()) === 203);
    await close();
    deepEqual([ranHere.length, new Set(ranHere).size], [201, 201]);
    equal((await mail.getJob(running.id)).stalledCounter, 1);

    instance.kill("SIGCONT");
    const later = await mail.add("later", {});
    await until(() => later.isCompleted()).catch(async (cause) => {
      const seen = { state: await later.getState(), ranThere, exit: instance.exitCode ?? instance.signalCode };
      throw new Error(`the instance has not resumed: ${JSON.stringify(seen)}`, { cause });
    });
    await until(() => ranThere.includes("later"));
    equal(ranThere, "first\nfirst\nendless\nlater\n");
    equal(await running.getState(), "completed");
  });
}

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
