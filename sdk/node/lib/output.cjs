// Sends what the application prints to the host, with its job and level.
"use strict";
const { format } = require("node:util");
const { context } = require("./context.cjs");

/** @import { Call } from "./call.cjs" */
/** @import { Job } from "./job.cjs" */
/** @typedef {{call: Call, job?: Job}} Source */

const consoleLevels = /** @type {const} */ ({ debug: "debug", log: "info", info: "info", warn: "warn", error: "error" });
const maxUnfinished = 8192;

class Output {
  #send;
  /** @type {(() => void)[]} */
  #undo = [];
  /** @type {string | undefined} */
  #consoleLevel; // set during a call of the console
  /** @type {Map<Source | undefined, {text: string, level: string}>} */
  #unfinished = new Map();

  /** @param {(json: string) => void} send */
  constructor(send) {
    this.#send = send;
  }

  capture() {
    this.#captureStream(process.stdout, "info");
    this.#captureStream(process.stderr, "warn");
    for (const [method, level] of Object.entries(consoleLevels)) this.#captureConsole(/** @type {keyof typeof consoleLevels} */ (method), level);
  }

  release() {
    for (const undo of this.#undo) undo();
    for (const source of this.#unfinished.keys()) this.#flush(source);
  }

  /**
   * Sends a call's text that lacks a final newline.
   * @param {Call} call
   */
  endCall(call) {
    for (const source of this.#unfinished.keys()) {
      if (source?.call === call) this.#flush(source);
    }
  }

  /**
   * @param {NodeJS.WriteStream} stream
   * @param {string} level
   */
  #captureStream(stream, level) {
    /** @type {(chunk: string | Uint8Array, ...rest: any[]) => boolean} */
    const write = (chunk, ...rest) => {
      const encoding = typeof rest[0] === "string" ? /** @type {BufferEncoding} */ (rest[0]) : undefined;
      const bytes = typeof chunk === "string" ? Buffer.from(chunk, encoding) : Buffer.from(chunk);
      this.#write(bytes.toString(), this.#consoleLevel ?? level);
      if (typeof rest.at(-1) === "function") process.nextTick(rest.at(-1));
      return true;
    };
    this.#replace(stream, "write", write);
  }

  /**
   * @param {keyof typeof consoleLevels} method
   * @param {string} level
   */
  #captureConsole(method, level) {
    const original = console[method];
    this.#replace(console, method, (/** @type {unknown[]} */ ...values) => {
      if (process.versions.bun) return this.#write(`${format(...values)}\n`, level); // its console bypasses the streams
      this.#consoleLevel = level;
      try {
        original.apply(console, values);
      } finally {
        this.#consoleLevel = undefined;
      }
    });
  }

  /**
   * @param {any} object
   * @param {string} name
   * @param {Function} replacement
   */
  #replace(object, name, replacement) {
    const original = object[name];
    object[name] = replacement;
    this.#undo.push(() => {
      object[name] = original;
    });
  }

  /**
   * A write that ends with a newline is one record, so a stack trace stays together.
   * @param {string} text
   * @param {string} level
   */
  #write(text, level) {
    const source = context.getStore();
    if (this.#unfinished.get(source)?.level !== level) this.#flush(source);
    const whole = (this.#unfinished.get(source)?.text ?? "") + text;
    this.#unfinished.set(source, { text: whole, level });
    if (whole.endsWith("\n") || whole.length > maxUnfinished || source?.call.ended) this.#flush(source);
  }

  /** @param {Source | undefined} source */
  #flush(source) {
    const record = this.#unfinished.get(source);
    if (!record) return;
    this.#unfinished.delete(source);
    const address = source?.call.address(source.job ? source.call.jobs.indexOf(source.job) : -1);
    this.#send(JSON.stringify({ ...address, jobId: source?.job?.id, output: record.text, level: record.level }));
  }
}

exports.Output = Output;
