// Appends each job to the file $LEDGER, and fails while $LEDGER.fail exists.
import { appendFileSync, existsSync } from "node:fs";
import { Retry, Worker } from "../../../../sdk/node/index.js";

const ledger = String(process.env.LEDGER);
const worker = new Worker();
worker.handle("*", ({ id, type, attempt, payload, meta, origin }) => {
  const run = { jobId: id, jobType: type, attempt, payload, meta, origin };
  const marked = JSON.stringify(run, (_, value) => (typeof value === "bigint" ? `bigint:${value}` : value));
  appendFileSync(ledger, `${marked.replace(/"bigint:(-?\d+)"/g, "$1")}\n`);
  if (existsSync(`${ledger}.fail`)) throw new Retry("told to fail");
});
await worker.run();
