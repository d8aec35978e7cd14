// Is another instance of an application. A job named "blocking" blocks its event loop until stdin ends.
const { readFileSync, writeSync } = require("node:fs");
const { start } = require("./support");

function handle(job) {
  writeSync(1, `${job.name}\n`);
  if (job.name === "blocking") readFileSync(0);
}

void start({ after() {} }, { prefix: process.argv[2] }, handle, { concurrency: 10 });
