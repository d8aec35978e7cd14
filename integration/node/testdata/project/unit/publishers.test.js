const { expect, test } = require("@jest/globals");
const { ApiError, Outbox, PostgresQueue, RedisQueue } = require("goconsumer");

const unreachable = () => Promise.reject(new Error("must not be called"));
const redis = { lpush: unreachable, multi: unreachable };

test.each([
  [{ delay: 5 }, "no option delay"],
  [{ id: ".." }, "URL path segment"],
  [{ payload: new Date() }, "object or array"],
  [{ payload: [NaN] }, "NaN cannot be encoded"],
  [{ payload: new Map([[{}, 1]]) }, "objects as keys"],
  [{ delayMs: -1 }, "delayMs must be an integer"],
  [{ maxAttempts: 1.5 }, "maxAttempts must be an integer"],
  [{ meta: { timeoutMs: "soon" } }, "meta.timeoutMs"],
  [{ meta: { backoff: 5 } }, "meta.backoff"],
  [{ meta: { deadline: "tomorrow" } }, "meta.deadline must be"],
  [{ meta: { deadline: new Date(Date.now() + 60_000) }, delayMs: 120_000 }, "would never run"],
  [{ meta: { debounceKey: "k" }, delayMs: 1 }, "cannot be combined"],
])("an invalid job is refused before anything is sent: %j", async (options, cause) => {
  const outbox = new Outbox(unreachable, { dialect: "postgresql", process: "p" });
  await expect(outbox.publish({ type: "t", ...options })).rejects.toThrow(cause);
});

test.each([
  [{ meta: { uniqueKey: "k" } }, "cannot honour meta.uniqueKey"],
  [{ meta: { debounceKey: "k" } }, "cannot honour meta.debounceKey"],
  [{ priority: "high" }, "needs priority: levels"],
  [{ process: "other" }, "for process q, not other"],
])("RedisQueue names the option that it cannot honour: %j", async (options, cause) => {
  await expect(new RedisQueue(redis, "q").publish({ type: "t", ...options })).rejects.toThrow(cause);
});

test("Outbox names what it lacks", async () => {
  expect(() => new Outbox(unreachable)).toThrow("pass {dialect");
  expect(() => new Outbox(/** @type {any} */ ({ query: unreachable, options: { type: "sqlite" } }))).toThrow("not sqlite");
  await expect(new Outbox(unreachable, { dialect: "mysql" }).publish({ type: "t" })).rejects.toThrow("needs a process");
  await expect(new Outbox({ query() {} }, { dialect: "mysql", process: "p" }).publish({ type: "t" })).rejects.toThrow("must return a promise");
});

test("PostgresQueue names what it cannot use, and leaves other errors of the driver alone", async () => {
  expect(() => new PostgresQueue(unreachable, "")).toThrow("the name of a queue");
  expect(() => new PostgresQueue(unreachable, "q", /** @type {any} */ ({ scheme: "s" }))).toThrow("no option scheme");
  expect(() => new PostgresQueue(/** @type {any} */ ({ query: unreachable, options: { type: "mariadb" } }), "q")).toThrow("not mariadb");
  await expect(new PostgresQueue(unreachable, "q").publish({ type: "t", process: "other" })).rejects.toThrow("for process q, not other");
  const conflict = Object.assign(new Error("could not serialize"), { code: "40001" });
  await expect(new PostgresQueue(() => Promise.reject(conflict), "q").publish({ type: "t" })).rejects.toBe(conflict);
});

test("RedisQueue says which jobs of a batch are stored", async () => {
  /** @type {string[]} */
  const keys = [];
  const client = { ...redis, lpush: async (/** @type {string} */ key) => keys.push(key), eval: () => Promise.reject(new Error("NOPERM")) };
  const queue = new RedisQueue(client, "q", { prefix: "shop", keyStyle: "plain" });
  const error = await queue.publishBatch([{ type: "t", id: "now" }, { type: "t", delayMs: 1 }]).catch((error) => error);
  expect(error.results).toEqual([{ id: "now", process: "q" }, expect.any(ApiError)]);
  expect(keys).toEqual(["shop:ready:q"]);
});
