import { Fail, Worker } from "./goconsumer/index.js";

// Load your application here, once.

const worker = new Worker();
worker.handle("order.close", async (job) => {
  // Fail makes a dead letter. Other errors are retried.
  if (job.payload.id === undefined) throw new Fail("payload has no id");
  job.log(`closing order ${job.payload.id}`);
  return { closed: job.payload.id };
});
await worker.run();
