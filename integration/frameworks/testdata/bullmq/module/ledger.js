// Adds entries to the queue ledger, whose running host keeps a strict order.
const { equal } = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { NestFactory } = require("@nestjs/core");
const { getQueueToken } = require("goconsumer/nestjs");
const { newApplication, notes } = require("./app");

async function main() {
  const app = await NestFactory.createApplicationContext(newApplication().App, { logger: ["error"] });
  const ledger = app.get(getQueueToken("ledger"));
  for (let entry = 0; entry < 10; entry++) await ledger.add("post", { account: 7, entry }, { attempts: 2, backoff: 300 });

  // The jobs of this account stay filed, behind a retry.
  const blocking = await ledger.add("post", { account: 8, entry: 3 }, { attempts: 2, backoff: 3_600_000 });
  const addFollower = () => ledger.add("post", { account: 8, entry: 4 }, { jobId: "follower" });
  await addFollower();
  const isQuiet = async () => notes("posted").length === 10 && (await blocking.getState()) === "delayed" && (await ledger.getActiveCount()) === 0;
  for (let polls = 0; polls < 3000 && !(await isQuiet()); polls++) await sleep(10);
  await addFollower();
  equal(await ledger.count(), 2);
  equal((await ledger.getJob(blocking.id)).attemptsMade, 1);
  await app.close();
}

void main();
