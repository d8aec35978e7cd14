// The import of integration/worker/import.go.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { Fail, Worker } from "goconsumer";

const firstId = 2n ** 53n + 1n;
const nested = { a: [1, { b: "é" }], none: null };

const worker = new Worker();
worker.handle("play.job", async (job) => {
  const script = job.payload.import;
  const at = (await job.loadCheckpoint()) ?? { nextId: firstId, nested };
  if (!isDeepStrictEqual(at.nested, nested)) throw new Fail("the checkpoint has changed");
  for (let row = Number(at.nextId - firstId); row < script.rows; row++) {
    if (script.fail?.[job.attempt - 1] === row) throw new Error("the script says to fail");
    await sleep(script.ms);
    appendFileSync(`${process.env.LEDGER}.rows`, `${job.id} ${row} ${job.attempt} ${process.pid} ${Date.now()}\n`);
    at.nextId += 1n;
    try {
      await job.saveCheckpoint(at, { wait: script.wait });
    } catch (error) {
      if (script.catch !== "everything") throw error;
    }
  }
});
await worker.run();
