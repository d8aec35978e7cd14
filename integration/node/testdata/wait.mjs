// The worker of BenchmarkBullMQ.
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "../../../sdk/node/index.js";

const worker = new Worker();
worker.handle("wait", async (job) => void (job.payload.ms > 0 && (await sleep(job.payload.ms))));
await worker.run();
