// The BullMQ side of BenchmarkBullMQ in integration/node.
// Usage: node drain.mjs HOST:PORT fill JOBS WAIT_MS, or node drain.mjs HOST:PORT work CONCURRENCY
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [address, action, count, waitMs] = process.argv.slice(2);
const [host, port] = address.split(":");
const connection = { host, port: Number(port) };

/** @param {Error} error */
function fail(error) {
  console.error(error);
  process.exit(1);
}

if (action === "fill") {
  const queue = new Queue("play", { connection });
  // Neither side keeps finished jobs.
  const job = { name: "wait", data: { ms: Number(waitMs) }, opts: { removeOnComplete: true } };
  for (let left = Number(count); left > 0; left -= 1000) await queue.addBulk(Array(Math.min(left, 1000)).fill(job));
  await queue.close();
} else {
  const worker = new Worker("play", async (job) => void (job.data.ms > 0 && (await sleep(job.data.ms))), { connection, concurrency: Number(count) });
  worker.on("error", fail);
  worker.on("failed", (_, error) => fail(error));
  process.on("SIGTERM", () => worker.close());
}
