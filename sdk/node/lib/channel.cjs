// The connection between a worker and its host.
"use strict";
const { createReadStream, fstatSync, writeFileSync } = require("node:fs");
const { Socket } = require("node:net");

class Channel {
  #pipes = hasPipes();
  #stdout = process.stdout.write.bind(process.stdout); // from before the application's output is captured
  #pending = "";
  #tag;
  /** @type {import("node:stream").Readable | undefined} */
  #input;

  constructor() {
    // `consumer debug` offers only protocol 2, and a wrapper may clear the offer.
    this.protocol = Number(takeVariable("CONSUMER_PROTOCOL")) >= 3 ? 3 : 2;
    this.concurrency = Number(takeVariable("CONSUMER_CONCURRENCY")) || 1;
    this.hostKeepsCheckpoints = takeVariable("CONSUMER_CHECKPOINTS") === "1";
    this.answersRequests = this.hostKeepsCheckpoints && this.protocol === 3;
    // On stdout, the newline ends a line that the application left open.
    this.#tag = `${this.#pipes ? "" : "\n"}{"consumerProtocol":${this.protocol}`;
  }

  /**
   * Announces the worker as ready, and passes on each line until the input ends.
   * @param {(line: string) => void} onLine
   * @returns {Promise<void>}
   */
  listen(onLine) {
    this.send(this.protocol === 3 ? JSON.stringify({ concurrency: this.concurrency, cancel: true }) : "{}");
    const input = this.#pipes ? openJobPipe() : process.stdin;
    this.#input = input;
    const rest = readLines(input, onLine);
    input.on("end", () => onLine(rest()));
    return new Promise((resolve, reject) => input.on("end", resolve).on("close", resolve).on("error", reject));
  }

  /** Reads no further job. */
  stopListening() {
    this.#input?.destroy();
  }

  /**
   * Writes a message now, because the caller may go on to block the event loop.
   * @param {string} json an object
   */
  send(json) {
    this.#add(json);
    this.flush();
  }

  /**
   * Writes a message together with the others of this turn of the event loop.
   * @param {string} json an object
   */
  sendSoon(json) {
    if (this.#pending === "") process.nextTick(this.flush);
    this.#add(json);
  }

  flush = () => {
    const text = this.#pending;
    this.#pending = "";
    if (text === "") return;
    try {
      if (this.#pipes) writeFileSync(4, text);
      else this.#stdout(text);
    } catch (error) {
      if (/** @type {{code?: string}} */ (error).code !== "EPIPE") throw error;
      process.exit(1); // the host is gone
    }
  };

  /** @param {string} json */
  #add(json) {
    this.#pending += `${this.#tag}${json === "{}" ? "" : ","}${json.slice(1)}\n`;
  }
}

/**
 * @param {import("node:stream").Readable} input
 * @param {(line: string) => void} onLine
 * @returns {() => string} gives the text after the last newline
 */
function readLines(input, onLine) {
  let unfinished = "";
  input.setEncoding("utf8");
  input.on("data", (/** @type {string} */ chunk) => {
    const lines = chunk.split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? "";
    for (const line of lines) onLine(line);
  });
  return () => unfinished;
}

/** Bun's sockets do not read an inherited pipe. A file stream does, but it occupies a thread. */
function openJobPipe() {
  return process.versions.bun ? createReadStream("", { fd: 3 }) : new Socket({ fd: 3, writable: false });
}

/** Checks descriptors 3 and 4, which a wrapper may have closed or reused. */
function hasPipes() {
  const inodes = takeVariable("CONSUMER_PIPES");
  try {
    return inodes === [3, 4].map((fd) => BigInt.asUintN(64, fstatSync(fd, { bigint: true }).ino)).join();
  } catch {
    return false;
  }
}

/**
 * Removes a variable, so that a child process does not take it for its own.
 * @param {string} name
 */
function takeVariable(name) {
  const value = process.env[name];
  delete process.env[name];
  return value;
}

exports.Channel = Channel;
exports.readLines = readLines;
