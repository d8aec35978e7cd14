"use strict";
const { dialectOf, dialects, queryOf } = require("./connection.cjs");
const { chunks, Envelope } = require("./envelope.cjs");

/** @import { JobRef, NewJob } from "./client.cjs" */
/** @typedef {"postgresql" | "mysql"} Dialect */
/** @typedef {(sql: string, values: any[]) => PromiseLike<unknown>} Query */

const maxProcessBytes = 255;

/** Inserts jobs, which a host publishes once the transaction has committed. It never commits or rolls back. */
class Outbox {
  /** @type {Query} */
  #query;
  #dialect;
  #process;

  /**
   * @param {{query(sql: string, values: any[]): unknown} | Query} connection of pg or mysql2, a TypeORM EntityManager or QueryRunner, or a function that runs a statement
   * @param {{process?: string, dialect?: Dialect}} [options] process is for jobs that name none; dialect is for a function
   */
  constructor(connection, { process, dialect } = {}) {
    this.#query = queryOf(connection, "Outbox");
    const name = dialect ?? dialectOf(connection);
    if (!name) throw new TypeError('the database of this connection is unknown: pass {dialect: "postgresql"} or {dialect: "mysql"}');
    if (!dialects[name]) throw new TypeError(`the outbox needs PostgreSQL or MySQL, not ${name}`);
    this.#dialect = dialects[name];
    this.#process = process;
  }

  /**
   * Inserts one job. A failed insert throws the driver's own error.
   * @param {NewJob} job
   * @returns {Promise<JobRef>}
   */
  async publish(job) {
    const [ref] = await this.publishBatch([job]);
    return ref;
  }

  /**
   * Inserts any number of jobs, or none if one of them is invalid.
   * @param {Iterable<NewJob>} jobs
   * @returns {Promise<JobRef[]>}
   */
  async publishBatch(jobs) {
    const rows = Array.from(jobs, (job) => {
      const envelope = new Envelope(job);
      return { id: envelope.id, process: this.#processOf(job), body: envelope.encode(), delayMs: envelope.delayMs };
    });
    for (const chunk of chunks(rows)) await this.#insert(chunk);
    return rows.map(({ id, process }) => ({ id, process }));
  }

  /** @param {NewJob} job */
  #processOf(job) {
    const process = job.process || this.#process;
    if (typeof process !== "string" || process === "") throw new TypeError("the outbox needs a process: pass it to Outbox or with the job");
    if (Buffer.byteLength(process) > maxProcessBytes) throw new TypeError(`the name of the process exceeds ${maxProcessBytes} bytes`);
    return process;
  }

  /** @param {{process: string, body: string, delayMs: number}[]} rows */
  async #insert(rows) {
    const mysql = this.#dialect === "mysql";
    // A MySQL session's character set and escaping rules may change text, but not base64.
    const mysqlText = "convert(from_base64(?) USING utf8mb4)";
    const encode = (/** @type {string} */ text) => (mysql ? Buffer.from(text).toString("base64") : text);
    const tuples = rows.map((_, i) => (mysql ? `(${mysqlText}, ${mysqlText}, ?)` : `($${3 * i + 1}, $${3 * i + 2}, $${3 * i + 3})`));
    const values = rows.flatMap(({ process, body, delayMs }) => [encode(process), encode(body), delayMs]);
    await this.#query(`INSERT INTO consumer_outbox (process, job, delay_ms) VALUES ${tuples.join(", ")}`, values);
  }
}

exports.Outbox = Outbox;
