// Usage: node client.js URL SCENARIO
const assert = require("node:assert/strict");
const { Client, FakeClient, Worker } = require("goconsumer");

/** @param {Client} client */
async function schedules(client) {
  const nightly = { name: "nightly", type: "echo", cron: "0 3 * * *", timezone: "Asia/Tokyo", payload: { n: 2n ** 60n } };
  assert.equal((await client.createSchedule(nightly)).timezone, "Asia/Tokyo");
  await assert.rejects(client.createSchedule(nightly), { status: 409 });
  await assert.rejects(client.saveSchedule({ name: "never", type: "echo" }), { status: 400 });
  assert.deepEqual(await client.wait(await client.runSchedule("nightly")), nightly.payload);
  assert.equal((await client.pauseSchedule("nightly")).paused, true);
  assert.equal((await client.saveSchedule({ ...nightly, cron: "0 4 * * *" })).paused, true);
  assert.equal((await client.resumeSchedule("nightly")).paused, false);
  assert.equal((await client.getSchedule("nightly")).cron, "0 4 * * *");
  assert.equal((await client.saveSchedule({ ...(await client.getSchedule("nightly")), cron: "0 5 * * *" })).timezone, "Asia/Tokyo");
  await client.deleteSchedule("nightly");
  await assert.rejects(client.getSchedule("nightly"), { status: 404 });

  for (let n = 0; n < 120; n++) await client.saveSchedule({ name: `s${n}`, type: n < 110 ? "echo" : "meet", every: "365d" });
  const names = new Set();
  for await (const schedule of client.schedules({ type: "echo" })) names.add(schedule.name);
  assert.equal(names.size, 110); // more than a page
}

/** @param {Client} client */
async function reschedule(client) {
  const job = await client.publish({ type: "echo", payload: [1], delayMs: 3_600_000 });
  await client.reschedule(job, { at: new Date("2100-01-01T00:00:00Z") });
  assert.equal(new Date((await client.get(job)).run_at).getUTCFullYear(), 2100);
  await assert.rejects(client.reschedule(job, { at: new Date("soon") }), /valid Date/);
  await client.reschedule(job, { delayMs: 0 });
  assert.deepEqual(await client.wait(job), [1]);
  await assert.rejects(client.reschedule(job, { delayMs: 1 }), { status: 409 });
}

/** @type {(url: string, scenario: string) => Promise<unknown>} */
async function run(url, scenario) {
  const client = new Client(url);
  if (scenario === "large") return await client.wait(await client.publish({ type: "echo", payload: ["x".repeat(70_000)] })).catch(String);
  if (scenario === "order") {
    const parts = ["30", "10", "20"].map((name) => ({ name, type: "echo" }));
    const id = await client.submitWorkflow([...parts, { name: "join", type: "needs", needs: parts.map(({ name }) => name) }]);
    await client.waitWorkflow(id);
    return (await client.workflowSteps(id, { name: "join" }).next()).value?.result;
  }
  const worker = new Worker();
  worker.handle("echo", (job) => job.payload);
  for (const each of [client, new FakeClient(worker)]) await (scenario === "schedules" ? schedules : reschedule)(each);
  return "real and fake agree";
}

run(process.argv[2], process.argv[3]).then((result) => console.log(JSON.stringify(result)));
