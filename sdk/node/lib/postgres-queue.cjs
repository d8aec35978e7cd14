"use strict";
const { dialectOf, dialects, queryOf } = require("./connection.cjs");
const { chunks, Envelope } = require("./envelope.cjs");

/** @import { JobRef, NewJob } from "./client.cjs" */
/** @import { Query } from "./outbox.cjs" */

/**
 * The column priority, by level.
 * @type {Record<string, number>}
 */
const priorities = { critical: 3, high: 2, medium: 1, normal: 0, low: -1 };
// A table, its type, a function or their schema is missing.
const notMigrated = ["42P01", "42704", "42883", "3F000"];

// Text is sent in base64, which no client_encoding can damage.
const textAt = (/** @type {number} */ position) =>
  `convert_from(decode($${position}, 'base64'), CASE getdatabaseencoding() WHEN 'UTF8' THEN 'UTF8' ELSE pg_client_encoding() END)`;
const base64 = (/** @type {string} */ text) => Buffer.from(text).toString("base64");

/** Inserts jobs into a queue of the PostgreSQL transport, in the application's transaction. It never commits or rolls back. */
class PostgresQueue {
  /** @type {Query} */
  #query;
  #queue;
  #process;
  #schema;
  /** The connection is of a library whose results are known. */
  #returnsRows;

  /**
   * @param {{query(sql: string, values: any[]): unknown} | Query} connection of pg, a TypeORM EntityManager or QueryRunner, or a function that runs a statement
   * @param {string} queue
   * @param {{process?: string, schema?: string}} [options] the name of the queue's process defaults to that of the queue;
   *   without the schema of the transport's tables, the connection's search_path applies
   */
  constructor(connection, queue, { process = queue, schema, ...unknown } = {}) {
    const [misspelled] = Object.keys(unknown);
    if (misspelled) throw new TypeError(`PostgresQueue has no option ${misspelled}`);
    if (typeof queue !== "string" || queue === "") throw new TypeError("PostgresQueue needs the name of a queue");
    this.#query = queryOf(connection, "PostgresQueue");
    const name = dialectOf(connection);
    if (name && dialects[name] !== "postgresql") throw new TypeError(`PostgresQueue needs PostgreSQL, not ${name}`);
    this.#queue = queue;
    this.#process = process;
    this.#schema = schema;
    this.#returnsRows = name !== undefined;
  }

  /**
   * Inserts one job. A failed insert throws the driver's own error, unless the table is missing.
   * @param {NewJob} job
   * @returns {Promise<JobRef>}
   */
  async publish(job) {
    const [ref] = await this.publishBatch([job]);
    return ref;
  }

  /**
   * Inserts any number of jobs, or none if one of them is invalid. A duplicate of a unique job gets the id of the first job.
   * @param {Iterable<NewJob>} jobs
   * @returns {Promise<JobRef[]>}
   */
  async publishBatch(jobs) {
    const rows = Array.from(jobs, (job) => {
      const envelope = Envelope.forQueue(job, this.#process, "PostgresQueue");
      return { id: envelope.id, body: envelope.encode(), priority: priorities[envelope.priority], delayMs: envelope.delayMs };
    });
    const refs = [];
    for (const chunk of chunks(rows)) {
      const firstIds = await this.#insert(chunk);
      refs.push(...chunk.map(({ id }, i) => ({ id: firstIds[i] || id, process: this.#process })));
    }
    return refs;
  }

  /**
   * @param {{body: string, priority: number, delayMs: number}[]} rows
   * @returns {Promise<string[]>} the id of the first job at the position of each duplicate
   */
  async #insert(rows) {
    const prefix = this.#schema ? `${identifier(this.#schema)}.` : "";
    const tuples = rows.map((_, i) => `(${textAt(1)}, decode($${3 * i + 2}, 'base64'), $${3 * i + 3}, clock_timestamp() + $${3 * i + 4} * interval '1 millisecond')`).join(", ");
    const values = [base64(this.#queue), ...rows.flatMap(({ body, priority, delayMs }) => [base64(body), priority, delayMs])];
    try {
      if (!this.#returnsRows || !rows.some(({ body }) => body.includes('"uniqueKey"'))) {
        await this.#query(`INSERT INTO ${prefix}consumer_jobs (queue, body, priority, due_at) VALUES ${tuples}`, values);
        return [];
      }
      const table = `pg_typeof(NULL::${prefix}consumer_jobs)::text::regclass`;
      const insert = `${prefix}consumer_insert_job(${table}, queue, ${textAt(values.length + 1)}, body, priority::integer, due_at)`;
      const statement = `SELECT string_agg(${insert}, ',') AS ids FROM (VALUES ${tuples}) job (queue, body, priority, due_at)`;
      /** @type {any} */
      const result = await this.#query(statement, [...values, base64(this.#process)]);
      const [{ ids }] = result.rows ?? result; // pg, or else TypeORM
      return ids.split(",").map((/** @type {string} */ id) => Buffer.from(id, "hex").toString());
    } catch (/** @type {any} */ cause) {
      if (!notMigrated.includes(cause?.code) && !notMigrated.includes(cause?.cause?.code)) throw cause;
      const place = this.#schema ? `the schema ${this.#schema}` : "the search_path";
      throw new Error(`${place} has no table consumer_jobs, or an outdated one: run \`consumer db migrate\`, or name the transport's schema`, { cause });
    }
  }
}

/**
 * Quotes a name with Unicode escapes, so that client_encoding cannot change it.
 * @param {string} name
 */
function identifier(name) {
  return `U&"${name.replace(/\W/g, (unit) => `\\${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)}"`;
}

exports.PostgresQueue = PostgresQueue;
