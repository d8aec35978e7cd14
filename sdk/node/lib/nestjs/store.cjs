"use strict";
const { ADD, FINISH, RECORDS, START } = require("../redis-layout.cjs");
const { isClient, openClient } = require("./connection.cjs");

/** @import { QueueOptions } from "./options.cjs" */
/** @typedef {Record<string, string | undefined>} JobRecord */

const pageSize = 500;

// RECORDS has every operation. The others are its parts that each job needs, which cost Redis less.
const scripts = { add: ADD, start: START, finish: FINISH, records: RECORDS };

// BullMQ counts from 1, and an application may have stored its ids.
const idOffset = 1_000_000_000_000;

/** One queue and the records of its jobs. The host's Redis driver owns their layout, and provides the script. */
class Store {
  #tag;
  #ownsClient;
  /** @type {Set<Promise<unknown>>} */
  #pending = new Set();

  /**
   * @param {string} queue
   * @param {QueueOptions} options
   * @param {(error: Error) => void} onError gets the errors of the connection
   * @param {object} [overrides] of the connection's options
   */
  constructor(queue, { connection = {}, prefix = "bull", priorities }, onError, overrides) {
    this.queue = queue;
    // The suffix keeps the keys apart from those of BullMQ. The host adds its own hash tags, so it takes no braces.
    this.prefix = `${prefix.replace(/[{}\s]/g, encodeURIComponent)}:consumer`;
    this.priorities = [...new Set(priorities)].sort((a, b) => a - b);
    /** Without a list, another application may still add jobs with a priority. */
    this.hasLevels = priorities?.length !== 0;
    this.client = openClient(connection, overrides);
    this.#tag = `{${queue}}`;
    this.#ownsClient = !isClient(connection);
    if (this.#ownsClient) this.client.on("error", onError);
    for (const [name, lua] of Object.entries(scripts)) this.client.defineCommand(`goconsumer_${name}`, { lua, numberOfKeys: 1 });
  }

  /** @param {string} kind */
  key(kind) {
    return `${this.prefix}:${kind}:${this.#tag}`;
  }

  /**
   * @param {string} operation of the script
   * @param {object} args
   * @returns {Promise<any>}
   */
  run(operation, args) {
    const script = operation in scripts ? operation : "records";
    return this.client[`goconsumer_${script}`](this.key("ready"), this.prefix, this.#tag, operation, JSON.stringify(args));
  }

  /**
   * Makes close wait for an operation that has several steps.
   * @template Result
   * @param {Promise<Result>} operation
   */
  async keepOpenFor(operation) {
    this.#pending.add(operation);
    try {
      return await operation;
    } finally {
      this.#pending.delete(operation);
    }
  }

  /**
   * Returns the first of some new ids. All queues of a prefix share the counter, so an id is enough to find a job.
   * @param {number} count
   */
  async reserveIds(count) {
    const last = await this.client.incrby(`${this.prefix}:last-id`, count);
    return idOffset + Number(last) - count + 1;
  }

  /**
   * Returns the record of each id, or undefined. The state of a job that is not due yet is "delayed".
   * @param {string[]} ids
   * @returns {Promise<(JobRecord | undefined)[]>}
   */
  async read(ids) {
    const records = [];
    for (let first = 0; first < ids.length; first += pageSize) {
      const [now, page] = await this.run("read", { ids: ids.slice(first, first + pageSize) });
      for (const fields of page) {
        const record = recordOf(fields);
        if (record.state === "waiting" && Number(record.dueAt) > now) record.state = "delayed";
        records.push(record.state ? record : undefined);
      }
    }
    return records;
  }

  /**
   * Removes jobs with their dead letters, unless they are running. Returns the state that each had.
   * @param {string[]} ids
   * @param {string} [state] spares the jobs in any other state
   * @returns {Promise<string[]>}
   */
  async remove(ids, state) {
    /** @type {[state: string, token: string, isQueued: number][]} */
    const found = [];
    for (let first = 0; first < ids.length; first += pageSize) {
      found.push(...(await this.run("remove", { ids: ids.slice(first, first + pageSize), state })));
    }
    await this.#eraseMessages(new Set(found.filter(([, , isQueued]) => Number(isQueued)).map(([, token]) => token)));
    const failed = found.filter(([had]) => had === "failed" && (state ?? had) === had);
    await this.removeDeadLetters(failed.map(([, token]) => token));
    return found.map(([had]) => had);
  }

  /**
   * Searches the dead letters from the oldest on, until it has found all the publishes.
   * @param {string[]} tokens
   */
  async removeDeadLetters(tokens) {
    await this.#erase("erase_dead_letters", new Set(tokens));
  }

  /**
   * A deletion can move other messages past the search, which therefore goes on until a pass finds nothing.
   * @param {Set<string>} tokens
   */
  async #eraseMessages(tokens) {
    let before;
    do {
      before = tokens.size;
      await this.#erase("erase_messages", tokens);
    } while (tokens.size < before);
  }

  /**
   * Makes one pass in pages, so that other clients of the server need not wait.
   * @param {string} operation
   * @param {Set<string>} tokens loses those that are found
   */
  async #erase(operation, tokens) {
    /** @type {unknown} */
    let cursor;
    while (tokens.size > 0 && cursor !== null) {
      const [next, erased] = await this.run(operation, { tokens: [...tokens], cursor });
      for (const token of erased) tokens.delete(token);
      cursor = next;
    }
  }

  /** @param {boolean} [force] abandons the commands that wait for a reply */
  async close(force = false) {
    if (!force) await Promise.allSettled(this.#pending);
    if (!this.#ownsClient) return;
    if (force || this.client.status !== "ready") this.client.disconnect();
    else await this.client.quit();
  }
}

/**
 * @param {string[]} fields names and values in turn
 * @returns {JobRecord}
 */
function recordOf(fields) {
  /** @type {JobRecord} */
  const record = {};
  for (let index = 0; index < fields.length; index += 2) record[fields[index]] = fields[index + 1];
  return record;
}

exports.recordOf = recordOf;
exports.Store = Store;
