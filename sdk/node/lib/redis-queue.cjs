"use strict";
const { chunks, Envelope } = require("./envelope.cjs");
const { ApiError, BatchError } = require("./errors.cjs");
const { SCHEDULE } = require("./redis-layout.cjs");

/** @import { JobRef, NewJob } from "./client.cjs" */
/** @typedef {{index: number, id: string, key: string, body: string, delayMs: number}} Item */

// These need the state store, which only a host or a Go client can use.
const unsupportedMeta = ["uniqueKey", "uniqueForMs", "debounceKey"];

const microsPerMs = 1000;

/** Pushes jobs to one queue through the application's own client. With tracking, a job's record starts with its run. */
class RedisQueue {
  /** @type {any} */
  #client;
  #process;
  #priorities;
  #keys;

  /**
   * @param {{lpush: Function} | {lPush: Function}} client of ioredis or node-redis, which may be for a Cluster
   * @param {string} queue
   * @param {{process?: string, priorities?: boolean, prefix?: string, keyStyle?: "hashtag" | "plain"}} [options] must match the process,
   *   whose name defaults to that of the queue; priorities says that it has `priority: levels`
   */
  constructor(client, queue, { process = queue, priorities = false, prefix = "dq", keyStyle = "hashtag", ...unknown } = {}) {
    const [misspelled] = Object.keys(unknown);
    if (misspelled) throw new TypeError(`RedisQueue has no option ${misspelled}`);
    if (typeof queue !== "string" || queue === "") throw new TypeError("RedisQueue needs the name of a queue");
    if (keyStyle !== "hashtag" && keyStyle !== "plain") throw new TypeError(`keyStyle must be hashtag or plain, not ${keyStyle}`);
    this.#client = checkClient(client);
    this.#process = process;
    this.#priorities = priorities;
    const tagged = keyStyle === "hashtag" ? `{${queue}}` : queue;
    this.#keys = { ready: `${prefix}:ready:${tagged}`, delay: `${prefix}:delay:${tagged}`, wakeup: `${prefix}:bell:${tagged}` };
  }

  /**
   * Resolves once Redis has the job. After an ApiError, whose status is 0, the job may be stored or not.
   * @param {NewJob} job
   * @returns {Promise<JobRef>}
   */
  async publish(job) {
    const [result] = await this.#store([this.#prepare(job, 0)]);
    if (result instanceof ApiError) throw result;
    return result;
  }

  /**
   * Publishes any number of jobs, or none if one of them is invalid. Throws BatchError if some fail.
   * @param {Iterable<NewJob>} jobs
   * @returns {Promise<JobRef[]>}
   */
  async publishBatch(jobs) {
    const results = await this.#store(Array.from(jobs, (job, index) => this.#prepare(job, index)));
    if (results.some((result) => result instanceof ApiError)) throw new BatchError(results);
    return /** @type {JobRef[]} */ (results);
  }

  /**
   * @param {NewJob} job
   * @param {number} index
   * @returns {Item}
   */
  #prepare(job, index) {
    const envelope = Envelope.forQueue(job, this.#process, "RedisQueue");
    const { id, meta, priority, delayMs } = envelope;
    const unsupported = unsupportedMeta.find((name) => name in meta);
    if (unsupported) throw new TypeError(`RedisQueue cannot honour meta.${unsupported}: use Client or Outbox`);
    if (priority !== "normal" && !this.#priorities) {
      throw new TypeError(`priority ${priority} needs priority: levels in the process and priorities: true in RedisQueue`);
    }
    const list = priority === "normal" ? this.#keys.ready : `${this.#keys.ready}:${priority}`;
    return { index, id, delayMs, key: delayMs > 0 ? this.#keys.delay : list, body: envelope.encode() };
  }

  /**
   * After an error the remaining jobs are not sent, which keeps their order.
   * @param {Item[]} items
   * @returns {Promise<(JobRef | ApiError)[]>}
   */
  async #store(items) {
    /** @type {JobRef[]} */
    const stored = [];
    try {
      for (const key of new Set(items.map((item) => item.key))) {
        for (const chunk of chunks(items.filter((item) => item.key === key))) {
          await this.#send(key, chunk);
          for (const { index, id } of chunk) stored[index] = { id, process: this.#process };
        }
      }
      return stored;
    } catch (cause) {
      const error = Object.assign(new ApiError(0, { detail: `publish to ${this.#keys.ready}: ${cause}` }), { cause });
      return items.map(({ index }) => stored[index] ?? error);
    }
  }

  /**
   * @param {string} key
   * @param {Item[]} items
   */
  #send(key, items) {
    const client = this.#client;
    const isNodeRedis = typeof client.lPush === "function";
    if (key !== this.#keys.delay) {
      const bodies = items.map((item) => item.body);
      return isNodeRedis ? client.lPush(key, bodies) : client.lpush(key, bodies);
    }
    const keys = [key, this.#keys.wakeup];
    const values = [microsPerMs, ...items.flatMap(({ body, delayMs }) => [body, delayMs * microsPerMs])].map(String);
    return isNodeRedis ? client.eval(SCHEDULE, { keys, arguments: values }) : client.eval(SCHEDULE, keys.length, ...keys, ...values);
  }
}

/** @param {any} client */
function checkClient(client) {
  if (typeof (client?.lPush ?? client?.lpush) !== "function") throw new TypeError("RedisQueue needs a client of ioredis or node-redis");
  if (typeof client.multi !== "function" || client.isPipeline || client.execAsPipeline) throw new TypeError("RedisQueue needs a client, not a pipeline or transaction");
  const options = client.options ?? client._options;
  if (options?.keyPrefix || options?.redisOptions?.keyPrefix) {
    throw new TypeError("the client's keyPrefix would send jobs to keys that no host reads: use a client without one, and the prefix option");
  }
  return client;
}

exports.RedisQueue = RedisQueue;
