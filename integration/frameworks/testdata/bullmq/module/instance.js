// Is another instance of an application. A job named "blocking" blocks its event loop until stdin ends.
// One named "endless" runs until it is aborted.
const { once } = require("node:events");
const { readFileSync, writeSync } = require("node:fs");
const { start } = require("./support");

async function handle(job, _token, signal) {
  writeSync(1, `${job.name}\n`);
  if (job.name === "blocking") readFileSync(0);
  if (job.name === "endless") await once(signal, "abort");
}

void start({ after() {} }, { prefix: process.argv[2] }, handle, { concurrency: Number(process.argv[3] ?? 10) });
