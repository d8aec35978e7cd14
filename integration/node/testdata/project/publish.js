// Publishes without a host. Usage: node publish.js DRIVER URL
const assert = require("node:assert/strict");
const { Outbox, RedisQueue } = require("goconsumer");

const [driver, address] = process.argv.slice(2);
const url = new URL(address);
const full = { id: "full", type: "echo", payload: { text: "世界 😀 ' \\ ? $1", n: 2n ** 53n + 1n }, priority: -9, maxAttempts: 1 };
const many = Array.from({ length: 1200 }, (_, n) => ({ type: "echo", payload: { n } }));

/** @type {(outbox: Outbox, query: (sql: string) => Promise<unknown>) => Promise<void>} */
async function insert(outbox, query) {
  await query("BEGIN");
  await outbox.publish({ type: "rolled.back" });
  await query("ROLLBACK");
  await query("BEGIN");
  assert.deepEqual(await outbox.publish(full), { id: "full", process: "play" });
  await outbox.publish({ type: "echo", process: "другой", delayMs: 60_000 });
  await assert.rejects(outbox.publishBatch([{ type: "unsent" }, { type: "echo", priority: "soon" }]), /priority must be/);
  assert.equal((await outbox.publishBatch(many)).length, many.length);
  await query("COMMIT");
}

async function postgres() {
  const client = new (require("pg").Client)({ host: url.hostname, port: Number(url.port), user: url.username, database: url.pathname.slice(1) });
  await client.connect();
  const schema = url.searchParams.get("search_path");
  /** @param {string} sql */
  const query = (sql) => client.query(sql === "BEGIN" && schema ? `BEGIN; SET LOCAL search_path = ${schema}` : sql);
  const outbox = driver === "pg" ? new Outbox(client, { process: "play" }) : new Outbox((sql, values) => client.query(sql, values), { process: "play", dialect: "postgresql" });
  await insert(outbox, query);
  await client.end();
}

async function mysql() {
  const options = { host: url.hostname, port: Number(url.port), user: url.username, password: url.password, database: url.pathname.slice(1) };
  const connection = require("mysql2").createConnection({ ...options, charset: "latin1" });
  const promised = connection.promise();
  await promised.query("SET sql_mode = 'NO_BACKSLASH_ESCAPES'");
  await insert(new Outbox(driver === "mysql2" ? connection : promised, { process: "play" }), (sql) => promised.query(sql));
  await promised.end();
}

/** @returns {Promise<{client: ConstructorParameters<typeof RedisQueue>[0], close: () => unknown}>} */
async function connectRedis(keyPrefix = "") {
  if (driver.startsWith("ioredis")) {
    const { Cluster, Redis } = require("ioredis");
    const client = driver === "ioredis" ? new Redis(address, { keyPrefix }) : new Cluster([address], { keyPrefix });
    return { client, close: () => client.quit() };
  }
  const { createClient, createCluster } = require("redis");
  const client = driver === "redis" ? createClient({ url: address, keyPrefix }) : createCluster({ rootNodes: [{ url: address }], keyPrefix });
  await client.connect();
  return { client, close: () => client.close() };
}

async function redis() {
  const prefixed = await connectRedis("app:");
  assert.throws(() => new RedisQueue(prefixed.client, "play"), /keyPrefix/);
  await prefixed.close();

  const { client, close } = await connectRedis();
  assert.throws(() => new RedisQueue(/** @type {any} */ (client).multi(), "play"), /not a pipeline/);
  const queue = new RedisQueue(client, "play", { priorities: true });
  const twin = { id: "twin", type: "echo", delayMs: 500 };
  const refs = await queue.publishBatch([twin, full, ...many, twin]);
  assert.deepEqual(refs[1], { id: "full", process: "play" });
  await close();
  await assert.rejects(queue.publish({ type: "echo" }), { name: "ApiError", status: 0 });
}

(driver.includes("redis") ? redis : driver.startsWith("mysql") ? mysql : postgres)();
