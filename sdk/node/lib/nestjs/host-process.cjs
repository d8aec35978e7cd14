// One run of the host as the application's child, with the socket that it connects to.
"use strict";
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { createServer } = require("node:net");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { findBinary } = require("../binary.cjs");
const { readLines } = require("../channel.cjs");
const { SocketChannel } = require("../socket-channel.cjs");
const { logHostRecord, parseHostRecord } = require("./log.cjs");

/**
 * @typedef {object} Application
 * @property {(socket: string) => string} config returns the host's config
 * @property {(channel: SocketChannel) => void} attach runs the jobs of a connection
 * @property {number} leaseMs for how long it keeps its jobs while its event loop is blocked
 * @property {() => void} onStart is called when the host has accepted its config
 */

/** @typedef {{code: number | null, description: string}} Exit */

// The path of a socket has at most 103 bytes on macOS.
const maxTemporaryPathBytes = 75;
const maxOutputLength = 4000;

class HostProcess {
  #application;
  /** @type {import("node:child_process").ChildProcess | undefined} */
  #child;
  /** @type {Set<SocketChannel>} */
  #channels = new Set();
  #isStopping = false;
  #output = ""; // what the host has printed beside its log

  /** @param {Application} application */
  constructor(application) {
    this.#application = application;
  }

  /**
   * Resolves when the host has exited and its socket is gone. It rejects if the program cannot be run.
   * @returns {Promise<Exit>}
   */
  async run() {
    if (process.platform === "win32") throw new Error("Node.js has no Unix sockets on Windows: use runWorker");
    const parent = Buffer.byteLength(tmpdir()) > maxTemporaryPathBytes ? "/tmp" : tmpdir();
    // Only this user can enter the directory.
    const directory = mkdtempSync(join(parent, "consumer-"));
    const server = createServer((socket) => this.#accept(socket));
    try {
      const path = join(directory, "socket");
      // Without exclusive, the primary of a cluster would own the socket.
      await once(server.listen({ path, exclusive: true }), "listening");
      // The host connects again if a connection cannot be accepted.
      server.on("error", () => {});
      return await this.#runChild(this.#application.config(path));
    } finally {
      for (const channel of this.#channels) channel.stopListening();
      await new Promise((resolve) => server.close(resolve));
      rmSync(directory, { recursive: true, force: true });
    }
  }

  /** @param {object} message of the worker protocol */
  send(message) {
    for (const channel of this.#channels) channel.send(JSON.stringify(message));
  }

  /** Prefers a message to a signal. A service manager may have signalled the host already, and a second signal abandons its jobs. */
  stop() {
    this.#isStopping = true;
    if (this.#channels.size > 0) this.send({ host: "stop" });
    else this.#child?.kill("SIGTERM");
  }

  /** @param {string} config */
  async #runChild(config) {
    const args = ["run", "--all", "--app-config=-", "--log-format=json"];
    // Under Jest, process.env is a copy that a child would not get by default.
    const child = spawn(findBinary(), args, { detached: true, env: process.env, stdio: ["pipe", "ignore", "pipe"] });
    await once(child, "spawn");
    this.#child = child;
    // A host that does not read its config has exited, and has printed why.
    child.stdin.on("error", () => {});
    child.stdin.write(`${config}\n`);
    readLines(child.stderr, (line) => this.#onLine(line));
    if (this.#isStopping) this.stop();
    const [code, signal] = await once(child, "close");
    const cause = signal ?? `code ${code}`;
    return { code, description: `consumer has exited with ${cause}${this.#output}` };
  }

  /** @param {import("node:net").Socket} socket */
  #accept(socket) {
    const channel = new SocketChannel(socket, this.#application.leaseMs);
    this.#channels.add(channel);
    socket.on("close", () => {
      this.#channels.delete(channel);
      // No job runs any more. The end of its input limits how long the host waits for a Redis that is away.
      if (this.#isStopping && this.#channels.size === 0) this.#child?.stdin?.end();
    });
    this.#application.attach(channel);
  }

  /** @param {string} line */
  #onLine(line) {
    const record = parseHostRecord(line);
    if (!record) this.#output = `${this.#output}\n${line}`.slice(0, maxOutputLength);
    else if (record.msg === "host.start") this.#application.onStart();
    else logHostRecord(record);
  }
}

exports.HostProcess = HostProcess;
