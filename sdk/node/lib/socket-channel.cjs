// The connection between an application and the host that it has started.
"use strict";
const { performance } = require("node:perf_hooks");
// An application's tests may replace the global timers, which must not stop the heartbeats.
const { clearInterval, setInterval } = require("node:timers");
const { readLines } = require("./channel.cjs");

// The host runs the lower of this and its own setting.
const maxConcurrency = 10_000;
const heartbeatMs = 1000;

class SocketChannel {
  protocol = 3;
  hostKeepsCheckpoints = true;
  answersRequests = true;
  #socket;
  #beatAt = performance.now();

  /**
   * @param {import("node:net").Socket} socket
   * @param {number} [leaseMs] the silence after which the host takes its jobs back
   */
  constructor(socket, leaseMs) {
    this.#socket = socket;
    // A connection that breaks also closes, and the host's exit is reported.
    socket.on("error", () => {});
    this.send(JSON.stringify({ concurrency: maxConcurrency, cancel: true, pid: process.pid, heartbeatMs, leaseMs }));
    // They come from the event loop, because a job could not start while that is blocked.
    const heartbeats = setInterval(() => this.#beat(), heartbeatMs).unref();
    socket.on("close", () => clearInterval(heartbeats));
  }

  /**
   * Passes on each whole line until the connection ends. A host that dies can leave half of one.
   * @param {(line: string) => void} onLine
   * @returns {Promise<void>}
   */
  listen(onLine) {
    readLines(this.#socket, (line) => {
      // After a freeze, the socket may hold jobs that the host has taken back. A write then fails at once.
      if (performance.now() - this.#beatAt > 2 * heartbeatMs) this.#beat();
      if (!this.#socket.errored) onLine(line);
    });
    return new Promise((resolve) => this.#socket.on("end", resolve).on("close", () => resolve()));
  }

  stopListening() {
    this.#socket.destroy();
  }

  /**
   * Writes a message now, because the caller may go on to block the event loop.
   * @param {string} json an object with members
   */
  send(json) {
    this.#write(json);
    this.flush();
  }

  /**
   * Writes a message together with the others of this turn of the event loop.
   * @param {string} json an object with members
   */
  sendSoon(json) {
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork();
      process.nextTick(this.flush);
    }
    this.#write(json);
  }

  flush = () => this.#socket.uncork();

  #beat() {
    this.#beatAt = performance.now();
    this.send('{"heartbeat":true}');
  }

  /** @param {string} json */
  #write(json) {
    if (this.#socket.writable) this.#socket.write(`{"consumerProtocol":3,${json.slice(1)}\n`);
  }
}

exports.SocketChannel = SocketChannel;
