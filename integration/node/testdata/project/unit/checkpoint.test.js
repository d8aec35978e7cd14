const { expect, test } = require("@jest/globals");
const { CheckpointError, Worker } = require("goconsumer");

test("runJob starts from a checkpoint, and a refused value keeps the previous one", async () => {
  const worker = new Worker();
  worker.handle("t", async (job) => {
    await job.saveCheckpoint([(await job.loadCheckpoint()) + 2n]);
    for (const value of ["x".repeat(65535), NaN, () => {}]) {
      await expect(job.saveCheckpoint(value)).rejects.toThrow(CheckpointError);
    }
  });
  const outcome = await worker.runJob({ type: "t", checkpoint: 2n ** 53n + 1n });
  expect(outcome.status).toBe("SUCCESS");
  expect(String(outcome.checkpoint[0])).toBe("9007199254740995");
});
