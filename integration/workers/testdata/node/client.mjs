// Calls the client method in argv with the JSON on stdin, and prints the outcome.
import { readFileSync } from "node:fs";
import { ApiError, BatchError, Client, JobFailed } from "goconsumer";

async function call() {
  const [url, token, method] = process.argv.slice(2);
  const client = new Client(url, token);
  const text = readFileSync(0, "utf8").replace("delay_ms", "delayMs").replace("max_attempts", "maxAttempts");
  const arg = JSON.parse(text.replace(/\d{16,}/g, '"$&n"'), (_, v) => (/^\d+n$/.test(v) ? BigInt(v.slice(0, -1)) : v));
  if (method === "publish") return await client.publish(arg);
  if (method === "batch") return await client.publishBatch(arg);
  if (method === "wait") return await client.wait(arg, { timeoutMs: arg.timeout_ms });
  return await (method === "get" ? client.get(arg) : client.cancel(arg));
}

/** @type {(key: string, value: unknown) => unknown} */
const describe = (_, value) => {
  if (value instanceof ApiError) return [value.name, value.status, value.duplicateOf ?? value.message, value.unconfirmed];
  if (value instanceof BatchError) return [value.name, value.results];
  if (value instanceof JobFailed) return [value.name, value.job.state];
  if (value instanceof Error) return [value.name, value.message];
  return typeof value === "bigint" ? `${value}n` : (value ?? null);
};

console.log(JSON.stringify(await call().catch((error) => error), describe).replace(/"(\d+)n"/g, "$1"));
