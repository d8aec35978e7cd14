// Runs one BullMQ flow and prints the milliseconds from its submission until its root has completed.
// It mirrors workflows.go. Usage: node flows.mjs HOST:PORT fan-in|chain JOBS WARM_UP_JOBS CONCURRENCY
import { FlowProducer, Worker } from "bullmq";

/** @typedef {import("bullmq").FlowJob} FlowJob */

const queueName = "bench";
const [address, shape, jobs, warmUpJobs, concurrency] = process.argv.slice(2);

/**
 * @param {string} name
 * @param {number} orderId
 * @param {FlowJob[]} [children]
 * @returns {FlowJob}
 */
function job(name, orderId, children) {
  return { name, queueName, data: { orderId, amount: "19.90", currency: "EUR" }, children };
}

/**
 * Returns the n jobs that come before the root.
 * @param {number} n
 * @returns {FlowJob[]}
 */
function childrenOfRoot(n) {
  if (shape === "fan-in") {
    return Array.from({ length: n }, (_, i) => job("step", i));
  }
  let first = job("step", 0);
  for (let i = 1; i < n; i++) {
    first = job("step", i, [first]);
  }
  return [first];
}

/** @param {Error} error */
function fail(error) {
  console.error(error);
  process.exit(1);
}

const [host, port] = address.split(":");
const connection = { host, port: Number(port) };
let handled = 0;
const producer = new FlowProducer({ connection });
const worker = new Worker(queueName, async () => void handled++, { connection, concurrency: Number(concurrency) });
producer.on("error", fail);
worker.on("error", fail);
worker.on("failed", (_, error) => fail(error));

/**
 * Runs a flow of n jobs, the root included, and returns its duration in milliseconds.
 * @param {number} n
 * @returns {Promise<number>}
 */
async function run(n) {
  handled = 0;
  worker.removeAllListeners("completed");
  /** @type {Promise<void>} */
  const completed = new Promise((resolve) => {
    worker.on("completed", ({ name }) => {
      if (name === "last") resolve();
    });
  });
  const begin = performance.now();
  await producer.add(job("last", n - 1, childrenOfRoot(n - 1)));
  await completed;
  const duration = performance.now() - begin;
  if (handled !== n) {
    throw new Error(`${n} jobs were submitted and ${handled} handled`);
  }
  return duration;
}

await run(Number(warmUpJobs));
console.log(await run(Number(jobs)));
await Promise.all([worker.close(), producer.close()]);
