// Is another instance of an application. A job named "blocking" blocks its event loop until stdin ends.
// One named "endless" runs until it is aborted. SIGUSR2 makes it hang outside any job.
const { once } = require("node:events");
const { readFileSync, writeSync } = require("node:fs");
const { start } = require("./support");

async function handle(job, _token, signal) {
  writeSync(1, `${job.name}\n`);
  if (job.name === "blocking") readFileSync(0);
  if (job.name === "endless") await once(signal, "abort");
}

process.on("SIGUSR2", () => readFileSync(0));

const [prefix, concurrency = 10, lockDuration = 120_000] = process.argv.slice(2);
void start({ after() {} }, { prefix }, handle, { concurrency: Number(concurrency), lockDuration: Number(lockDuration) });
