// The handlers of the shared library tests.
import { execFileSync } from "node:child_process";
import { readFileSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Defer, Discard, Fail, Hold, Retry, Worker } from "goconsumer";

const worker = new Worker();
worker.mapError(TypeError, Discard);
worker.handle("echo", (job) => job.payload);
worker.handle("fields", (job) => [job.id, job.type, job.attempt, job.meta.tenant]);
worker.handle("route.*", () => "short");
worker.handle("route.a.*", () => "long");
worker.handle("route.a.b", () => "exact");
worker.handle("mapped", (job) => job.payload.missing());
worker.handle("stdin", () => readFileSync(0, "utf8"));
worker.handle("date", () => new Date("2026-01-02T03:04:05Z"));
worker.handle("numbers", () => [2n ** 53n + 1n, NaN, Infinity]);
worker.handle("circular", (job) => Object.assign(job.payload, { self: job.payload }));
worker.handle("async", async (job) => {
  await sleep(1);
  if (job.attempt === 1) throw new Error("rejected");
  return "awaited";
});
worker.handle("throw", (job) => {
  const [outcome] = [Retry, Defer, Hold, Fail, Discard].filter(({ name }) => name === job.payload[0]);
  throw new outcome("chosen", { delayMs: 3_600_000 });
});
worker.handle("report", (job) => {
  job.progress(1, 4, { step: "render" });
  job.log("two\nlines");
  throw new Defer("", { delayMs: 3_600_000 });
});
worker.handle("noisy", (job) => {
  const line = JSON.stringify({ jobId: job.id, status: "success", ...job.payload });
  console.log(line);
  execFileSync("echo", [line], { stdio: "inherit" });
  writeSync(1, `${line}\nunfinished`);
  throw new Error("after the noise");
});
worker.handle("wrapped", () => Promise.any([Promise.reject(new Error("the inner error"))]));
Error.stackTraceLimit = 100;
worker.handle("deep", function deep(job, depth = 100) {
  if (depth === 0) throw new Error("the cause");
  deep(job, depth - 1);
});
await worker.run();
