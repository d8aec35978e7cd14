// Moves the jobs that wait in BullMQ. On a Cluster the two queues are in different slots, so it takes three steps:
//
//  1. Claim: the id goes to a list that no worker of BullMQ reads. The job's data stays.
//  2. Publish: one script adds the job and a receipt, unless that receipt exists.
//  3. Remove the job from BullMQ.
//
// A move begins with the jobs that an earlier one has claimed, so it can be killed at any point.
"use strict";
const { BullQueue } = require("./bullmq-queue.cjs");
const { inspect } = require("./inspect.cjs");
const { encodeMessage } = require("./message.cjs");
const { scripts } = require("./scripts.cjs");
const { Store } = require("./store.cjs");

/** @import { BullJob, Place } from "./bullmq-queue.cjs" */
/** @import { ScriptName } from "./scripts.cjs" */

/** @type {Place[]} */
const places = ["paused", "wait", "prioritized", "delayed"];
const maxNamedIds = 20;
// A move that runs at the same time may still need the receipts.
const receiptSeconds = 24 * 3600;
const inFlow = "jobs of flows";

// Extends the script add for one job, so that no worker sees the job without its attempts.
// Returns 0 if another job holds the id or the deduplication id.
const adopt = `
local function add()
${scripts.find(({ name }) => name === "add")?.lua}
end

local args = cjson.decode(ARGV[3])
redis.call('PERSIST', args.receipts)
if redis.call('SISMEMBER', args.receipts, args.receipt) == 1 then return 1 end
add()
if redis.call('HGET', args.record, 'token') ~= args.jobs[1].token then return 0 end
redis.call('SADD', args.receipts, args.receipt)
redis.call('HSET', args.record, unpack(args.fields))
for _, line in ipairs(args.lines) do redis.call('RPUSH', args.log, line) end
redis.call('PEXPIRE', args.log, string.format('%d', redis.call('PTTL', args.record)))
return 1`;

/** The move of one queue. */
class Move {
  #source;
  #target;
  #moved = 0;
  #hasPaused = false;
  /** @type {Map<string, Set<string>>} */
  #left = new Map(); // ids by the reason
  hasRefusals = false;

  /**
   * @param {BullQueue} source
   * @param {Store} target
   */
  constructor(source, target) {
    this.#source = source;
    this.#target = target;
    target.client.defineCommand("goconsumer_adopt", { lua: adopt, numberOfKeys: 1 });
  }

  async run() {
    if ((await this.#source.summary()) === "") return;
    await this.#publishClaimed();
    // An old worker shifts jobs between the places, so one pass can miss some.
    for (const place of [...places, ...places]) await this.#empty(place);
    await this.#target.client.expire(this.#target.key("moved"), receiptSeconds);
    const { running, parents, schedulers } = await this.#source.others();
    for (const id of running) this.#leave(id, "running jobs");
    for (const id of parents) this.#leave(id, inFlow);
    for (const id of schedulers) this.#leave(id, "schedulers");
  }

  report() {
    const lines = [`${this.#target.queue}: moved ${this.#moved}`];
    if (this.#hasPaused) lines.push("paused the queue, because it is paused in BullMQ");
    for (const [reason, ids] of this.#left) {
      const named = [...ids].slice(0, maxNamedIds).map((id) => JSON.stringify(id));
      if (ids.size > maxNamedIds) named.push(`and ${ids.size - maxNamedIds} more`);
      lines.push(`left ${reason}: ${named.join(", ")}`);
    }
    return lines.join("\n  ");
  }

  /** @param {Place} place */
  async #empty(place) {
    for (let skip = 0; ; ) {
      const jobs = await this.#source.read(place, skip);
      if (jobs.length === 0) return;
      const ids = jobs.filter((job) => this.#accepts(job)).map(({ id }) => id);
      skip += jobs.length - ids.length;
      if (ids.length === 0) continue;
      await this.#copyPause();
      await this.#source.claim(place, ids);
      await this.#publishClaimed();
    }
  }

  /**
   * Reports whether a job can move, and notes the reason if it cannot.
   * @param {BullJob} job
   */
  #accepts(job) {
    const { name, parentKey, rjk } = job.fields;
    // Older versions of BullMQ keep markers among the ids.
    if (name === undefined) return false;
    if (parentKey || job.hasChildren) {
      this.#leave(job.id, inFlow);
      return false;
    }
    if (rjk) {
      this.#leave(job.id, "jobs of schedulers");
      return false;
    }
    try {
      messageOf(job, this.#target);
      return true;
    } catch (error) {
      // The message of a SyntaxError quotes the data.
      const cause = error instanceof SyntaxError ? "not JSON" : /** @type {Error} */ (error).message;
      this.#leave(job.id, `invalid jobs (${cause})`);
      this.hasRefusals = true;
      return false;
    }
  }

  async #copyPause() {
    if (this.#hasPaused || !(await this.#source.isPaused())) return;
    await this.#target.run("pause", { paused: true });
    this.#hasPaused = true;
  }

  async #publishClaimed() {
    for (let skip = 0; ; ) {
      const jobs = await this.#source.read("moving", skip);
      if (jobs.length === 0) return;
      const isDone = await Promise.all(jobs.map((job) => this.#publish(job)));
      const ids = jobs.filter((_, index) => isDone[index]).map(({ id }) => id);
      skip += jobs.length - ids.length;
      await this.#source.remove(ids);
    }
  }

  /**
   * Reports whether the claim can end.
   * @param {BullJob} job
   */
  async #publish(job) {
    const isRemoved = job.fields.movingDueAt === undefined;
    if (isRemoved) return true;
    const target = this.#target;
    const reply = await target.run(/** @type {ScriptName} */ ("adopt"), {
      jobs: [messageOf(job, target)],
      receipts: target.key("moved"),
      receipt: `${job.id}:${job.fields.timestamp}`,
      record: `${target.key("job")}:${job.id}`,
      fields: historyOf(job),
      log: `${target.key("log")}:${job.id}`,
      lines: job.logs,
    });
    if (Number(reply) === 1) {
      this.#moved++;
      return true;
    }
    this.#leave(job.id, "jobs whose jobId or deduplication id is in use here (remove one of the two, and move again)");
    this.hasRefusals = true;
    return false;
  }

  /**
   * @param {string} id
   * @param {string} reason
   */
  #leave(id, reason) {
    const ids = this.#left.get(reason) ?? new Set();
    this.#left.set(reason, ids.add(id));
  }
}

/**
 * The job is queued by its present state, and keeps the options that it was added with.
 * @param {BullJob} job
 * @param {Store} target
 */
function messageOf({ id, fields, delay, deduplicationMs }, target) {
  // BullMQ shortens some names. tm and omc belong to its telemetry.
  const { de, kl, tm, omc, ...others } = JSON.parse(fields.opts || "{}");
  const options = { ...others, deduplication: de, keepLogs: kl, priority: Number(fields.priority) || undefined };
  if (options.priority && !target.hasLevels) throw new TypeError("the queue rules out a priority");
  const deduplication = deduplicationMs === -2 ? undefined : { id: fields.deid, ttl: Math.max(deduplicationMs, 0) };
  const opts = { ...options, delay, deduplication, lifo: false, sizeLimit: undefined };
  const message = encodeMessage({ id, name: fields.name ?? "", data: JSON.parse(fields.data || "{}"), opts }, target.queue, target.priorities);
  const envelope = JSON.parse(message.body);
  envelope.meta.bullOptions = options;
  return { ...message, body: JSON.stringify(envelope) };
}

/**
 * Returns the fields of the job's record, names and values in turn.
 * @param {BullJob} job
 */
function historyOf({ fields }) {
  const history = {
    timestamp: fields.timestamp,
    attemptsMade: fields.attemptsMade ?? fields.atm ?? "0",
    attemptsStarted: fields.ats,
    stalledCounter: fields.stc,
    processedOn: fields.processedOn,
    progress: fields.progress,
    stacktrace: fields.stacktrace,
    failedReason: JSON.stringify(fields.failedReason),
  };
  const present = Object.entries(history).filter(([, value]) => value !== undefined);
  return present.flat();
}

/**
 * Moves each queue of an application and prints what it has done.
 * @param {any} module the root module
 * @returns {Promise<number>} the exit code
 */
async function moveAll(module) {
  const queues = (await inspect(module)).queues();
  if (queues.size === 0) throw new Error("the application has no queue of goconsumer/nestjs: change its imports, and build it");
  let code = 0;
  for (const [name, options] of queues) {
    const target = new Store(name, options, (error) => console.error(`${name}: ${error}`), { maxRetriesPerRequest: 3 });
    const move = new Move(new BullQueue(target.client, name, options.prefix), target);
    await move.run();
    console.log(move.report());
    if (move.hasRefusals) code = 1;
    await target.close();
  }
  return code;
}

exports.moveAll = moveAll;
