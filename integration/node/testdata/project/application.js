// The worker of the tests. A handler that waits goes on when the file JOB_ID.go exists.
const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { currentJob, Fail, Split, Worker } = require("goconsumer");

/** @type {(condition: () => boolean, signal?: AbortSignal) => Promise<void>} */
async function until(condition, signal) {
  while (!condition()) await sleep(5, undefined, { signal });
}

let arrived = 0;

/** @param {number} jobs */
async function meet(jobs) {
  arrived++;
  await until(() => arrived >= jobs);
}

class Disconnected extends Error {}

const worker = new Worker();
worker.onError((error) => {
  if (error instanceof Disconnected) worker.retire(error.message);
  else if (String(error).includes("too late")) console.log(`hook: ${error}`);
});
worker.handle("echo", (job) => job.payload);
worker.handle("meet", (job) => meet(job.payload.of));
worker.handle("needs", async (job) => [...(await job.neededSteps()).keys()]);
worker.handle("spin", () => {
  for (;;);
});
worker.handle("disconnect", (job) => {
  if (job.attempt === 1) throw new Disconnected("the connection is lost");
  console.log(`attempt ${job.attempt} of ${job.maxAttempts}`);
});
worker.handle("hold", async (job) => {
  console.log("holding");
  try {
    await until(() => existsSync(`${job.id}.go`), job.signal);
  } finally {
    console.log("finally", job.signal.reason?.name);
  }
});
worker.handle("print", async ({ id, payload }) => {
  console.log("log %s", id);
  await meet(payload.of);
  console.warn("warn", currentJob()?.id);
  console.debug("below the host's level");
  console.error(`error ${id}\nsecond line`);
  console.log(JSON.stringify({ level: "error", id }));
  process.stderr.write("in parts ");
  await sleep(1);
  await new Promise((resolve) => process.stderr.write(Buffer.from(`${id}\n`), resolve));
  process.stdout.write(`unfinished ${id}`);
});
worker.handle("late", (job) => {
  const [kind, neverReturn] = job.payload;
  const fail = () => {
    throw new Error("too late");
  };
  until(() => existsSync(`${job.id}.go`)).then(kind === "reject" ? fail : () => setTimeout(fail));
  return neverReturn && new Promise(() => {});
});
worker.handleBulk("rows", (jobs) => {
  console.log(`${jobs.length} rows`);
  if (jobs.some((job) => job.payload[0] === "poison")) throw new Split(new Fail("the statement failed"));
  for (const job of jobs) job.log(`log of ${job.id}`);
  return jobs.map((job) => (job.payload[0] === "fail" ? new Fail("bad row") : `stored ${job.id}`));
});
if (process.env.LISTEN_FOR) process.once(process.env.LISTEN_FOR, () => console.log("closing"));
worker.run();
