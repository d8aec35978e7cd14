// Load your application once. Then read one job per line and write one reply.
import process from "node:process";
import { createInterface } from "node:readline";

/** @type {(job: {payload: {name?: string}}) => Promise<string>} */
async function handle(job) {
  if (!job.payload.name) throw new Error("payload has no name");
  return `Hello, ${job.payload.name}`;
}

for await (const line of createInterface({ input: process.stdin })) {
  const job = JSON.parse(line);
  const reply = await handle(job).then(
    (result) => ({ status: "SUCCESS", result }),
    (error) => ({ status: "RETRY", error: String(error) }),
  );
  // The first newline ends any unfinished line that the handler printed.
  process.stdout.write(`\n${JSON.stringify({ jobId: job.jobId, ...reply })}\n`);
}
