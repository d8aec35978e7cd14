// Publishes to the PostgreSQL transport. Usage: node postgres.js URL SCHEMA QUEUE
const assert = require("node:assert/strict");
const { PostgresQueue } = require("goconsumer");
const { Client } = require("pg");

const [connectionString, schema, name] = process.argv.slice(2);
const full = { id: "full", type: "echo", payload: { text: "世界 😀 ' \\ ? $1", n: 2n ** 53n + 1n }, priority: -9, maxAttempts: 1 };
const levels = ["critical", "medium", "low"].map((priority) => ({ type: "echo", priority }));
const twin = { id: "twin", type: "echo", delayMs: 500 };
const unique = { id: "unique", type: "echo", meta: { uniqueKey: "k", uniqueForMs: 3_600_000 } };
const many = Array.from({ length: 1200 }, (_, n) => ({ type: "echo", payload: { n } }));

async function main() {
  const client = new Client({ connectionString });
  await client.connect();
  await assert.rejects(new PostgresQueue(client, name).publish(full), /the search_path has no table.*consumer db migrate/);

  const queue = new PostgresQueue(client, name, { process: "play", schema });
  await client.query("BEGIN");
  await queue.publish({ type: "rolled.back" });
  await client.query("ROLLBACK");

  await client.query("BEGIN; SET LOCAL client_encoding = 'LATIN1'");
  assert.deepEqual(await queue.publish(full), { id: "full", process: "play" });
  await assert.rejects(queue.publishBatch([{ type: "unsent" }, { type: "echo", priority: "soon" }]), /priority must be/);
  const throughFunction = new PostgresQueue((sql, values) => client.query(sql, values), name, { schema });
  await throughFunction.publishBatch([...levels, twin, twin, ...many, unique, unique]);
  await client.query("COMMIT");
  await client.end();

  // A user who may read the queue learns of a duplicate at once.
  const owner = new Client({ connectionString: connectionString.replace("producer@", "test@") });
  await owner.connect();
  await owner.query("BEGIN");
  const keyed = (/** @type {string} */ id, /** @type {string} */ uniqueKey) => ({ id, type: "echo", meta: { uniqueKey } });
  const jobs = [keyed("late", "k"), keyed("é", "new"), { id: "plain", type: "echo" }, keyed("second", "new")];
  const refs = await new PostgresQueue(owner, name, { process: "play", schema }).publishBatch(jobs);
  assert.equal(refs.map(({ id }) => id).join(" "), "unique é plain é");
  await owner.end();
}

main();
