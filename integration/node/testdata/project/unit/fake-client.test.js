const { expect, test } = require("@jest/globals");
const { Client, chain, Fail, FakeClient, JobFailed, WaitTimeout, Worker, WorkflowFailed } = require("goconsumer");

test("replaces every method of Client", () => {
  expect(Object.getOwnPropertyNames(FakeClient.prototype).sort()).toEqual(Object.getOwnPropertyNames(Client.prototype).sort());
});

test("records a copy of each job, and refuses what a host would", async () => {
  const client = new FakeClient();
  const payload = { at: new Date(0) };
  const ref = await client.publish({ type: "t", payload, delayMs: 5 });
  payload.at = new Date();
  await expect(client.publishBatch([{ type: "valid" }, { type: "" }])).rejects.toThrow(/needs a type/);
  client.error = new Error("down");
  await expect(client.publish({ type: "t" })).rejects.toThrow("down");
  expect(client.published).toEqual([{ id: ref.id, type: "t", payload: { at: "1970-01-01T00:00:00.000Z" }, delayMs: 5 }]);
  await expect(client.wait(ref)).rejects.toThrow(WaitTimeout);
  await client.cancel(ref);
  await expect(client.wait(ref)).rejects.toThrow(JobFailed);
});

test("runs one attempt for each wait", async () => {
  const worker = new Worker();
  worker.handle("t", (job) => Promise.reject(job.attempt === 1 ? new Error() : new Fail("no stock")));
  const client = new FakeClient(worker);
  const ref = await client.publish({ type: "t" });
  await expect(client.wait(ref)).rejects.toThrow(WaitTimeout);
  await expect(client.wait(ref)).rejects.toThrow("is dead: no stock");
});

test("records workflows", async () => {
  const client = new FakeClient();
  const id = await client.submitWorkflow(chain({ name: "a", type: "t" }, { name: "b", type: "t" }));
  await client.addSteps(id, "a", { name: "c", type: "t" });
  expect([...(client.workflows.get(id)?.keys() ?? [])]).toEqual(["a", "b", "c"]);
  expect((await client.workflowSteps(id, { neededBy: "b" }).next()).value).toMatchObject({ name: "a" });
  await client.cancelWorkflow(id);
  await expect(client.waitWorkflow(id)).rejects.toThrow(WorkflowFailed);
  expect((await client.retryWorkflow(id)).state).toBe("running");
});
