const { expect, test } = require("@jest/globals");
const { chain, FakeClient, Split, Worker } = require("goconsumer");

const step = { type: "t", meta: { workflowStep: "a" } };

async function clientWithWorkflow() {
  const client = new FakeClient();
  const pair = chain({ name: "job", type: "t" }, { name: "later", signal: { timeoutMs: 5 }, when: "any" });
  await client.submitWorkflow([{ name: "a", signal: {} }, pair], { id: "w" });
  return client;
}

test("a signal step has no members of a job", async () => {
  const steps = (await clientWithWorkflow()).workflows.get("w");
  expect(steps?.get("a")).toEqual({ signal: {} });
  expect(steps?.get("later")).toEqual({ signal: { timeout_ms: 5 }, needs: ["job"], when: "any" });
});

test("a repeat changes nothing, and another signal learns what came first", async () => {
  const client = await clientWithWorkflow();
  const result = 2n ** 64n + 1n;
  expect(await client.signalWorkflow("w", "a", { result, sender: "ann" })).toEqual({ state: "succeeded", repeated: false });
  expect(await client.signalWorkflow("w", "a", { result, sender: "bob" })).toEqual({ state: "succeeded", repeated: true });
  expect(client.signals.get("w")?.get("a")).toEqual({ result, sender: "ann" });
  await expect(client.rejectStep("w", "a", "no")).rejects.toMatchObject({ status: 409, endedBy: "signal", duplicateOf: undefined });
  await expect(client.signalWorkflow("w", "job")).rejects.toMatchObject({ status: 400 });
  await expect(client.signalWorkflow("w", "nobody")).rejects.toMatchObject({ status: 404 });
  expect((await client.signalWorkflow("w", "later")).state).toBe("waiting");
});

test("a rejected step waits afresh after a retry, until a cancellation", async () => {
  const client = await clientWithWorkflow();
  expect((await client.rejectStep("w", "a", "no")).state).toBe("failed");
  await expect(client.signalWorkflow("w", "a")).rejects.toMatchObject({ endedBy: "rejection" });
  expect((await client.retryWorkflow("w")).counts).toEqual({ awaiting: 1, waiting: 2 });
  await client.cancelWorkflow("w");
  await expect(client.signalWorkflow("w", "a")).rejects.toMatchObject({ endedBy: "cancellation" });
});

test("no mistake turns a rejection into an approval", async () => {
  const client = await clientWithWorkflow();
  /** @type {any[]} */
  const reasons = ["", undefined, null];
  for (const reason of reasons) await expect(client.rejectStep("w", "a", reason)).rejects.toThrow("needs a reason");
  /** @type {any[]} */
  const mistakes = [{ reject: "no" }, { reject: undefined }, false];
  for (const options of mistakes) await expect(client.signalWorkflow("w", "a", options)).rejects.toThrow("nothing but result and sender");
  expect(client.signals.size).toBe(0);
});

test("only a step skips steps", async () => {
  const worker = new Worker();
  worker.handle("t", (job) => job.skipSteps(...job.payload));
  expect((await worker.runJob({ ...step, payload: ["b", "c", "b"] })).skip).toEqual(["b", "c"]);
  expect((await worker.runJob({ ...step, payload: [["b"]] })).thrown).toBeInstanceOf(TypeError);
  expect((await worker.runJob({ type: "t", payload: ["b"] })).status).toBe("FAIL");
});

test("a split call adds and skips nothing, but its middleware does", async () => {
  const worker = new Worker();
  worker.use((job, next) => {
    job.skipSteps("outer");
    return next();
  });
  worker.handleBulk("t", (jobs) => {
    jobs[0].addSteps({ name: `of-${jobs.length}`, type: "t" });
    jobs[0].skipSteps(`of-${jobs.length}`);
    if (jobs.length > 1) throw new Split(new Error("one is bad"));
  });
  const [first] = await worker.runBulk([step, step]);
  expect(first.skip).toEqual(["outer", "of-1"]);
  expect([...(first.steps?.keys() ?? [])]).toEqual(["of-1"]);
});
