// The host makes a job a dead letter without a run.
const { deepEqual, equal, match } = require("node:assert/strict");
const { test } = require("node:test");
const { start, until } = require("./support");

test("a job that is too large fails with the reason, and frees its deduplication id", async (t) => {
  const ran = [];
  const { mail } = await start(t, { prefix: "large" }, (job) => ran.push(job.name));
  const options = { deduplication: { id: "report" } };
  const large = await mail.add("large", { text: "x".repeat(17_000_000) }, options);
  await until(async () => (await mail.getFailedCount()) === 1);
  equal(await large.getState(), "failed");
  match((await mail.getJob(large.id)).failedReason, /^body has 17\d{6} bytes, max_size is 16777216$/);

  const small = await mail.add("small", {}, options);
  await until(() => small.isCompleted());
  deepEqual(ran, ["small"]);
  await large.remove();
  equal(await mail.getFailedCount(), 0);
});
