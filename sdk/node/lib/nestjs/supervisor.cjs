// Keeps a host running for as long as its application.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const { HostProcess } = require("./host-process.cjs");
const { logger } = require("./log.cjs");

/** @import { SocketChannel } from "../socket-channel.cjs" */
/** @import { Application, Exit } from "./host-process.cjs" */

const exitInvalidConfig = 78;
const firstDelayMs = 250;
const maxDelayMs = 30_000;

class Supervisor {
  #application;
  /** @type {HostProcess | undefined} */
  #host;
  #stopping = new AbortController();
  #supervision = Promise.resolve();
  /** @type {string[]} */
  #paused = [];

  /** @param {Pick<Application, "config" | "attach" | "leaseMs">} application */
  constructor(application) {
    this.#application = application;
  }

  /**
   * Waits until the host has accepted its config, which needs no Redis, and throws if it has not.
   * Other failures are only logged, because the application can add jobs without a host.
   */
  async start() {
    let onStart = () => {};
    /** @type {Promise<undefined>} */
    const started = new Promise((resolve) => (onStart = () => resolve(undefined)));
    const exited = this.#runHost(onStart);
    const earlyExit = await Promise.race([started, exited]);
    if (earlyExit?.code === exitInvalidConfig) throw new Error(`the processors cannot start: ${earlyExit.description}`);
    this.#supervision = this.#supervise(exited);
  }

  /** @param {string} process for which this host and its successors fetch no more jobs */
  pause(process) {
    if (this.#stopping.signal.aborted) return;
    this.#paused.push(process);
    this.#host?.send({ pause: this.#paused });
  }

  /** Resolves when the host has exited. */
  stop() {
    if (!this.#stopping.signal.aborted) this.#host?.stop();
    this.#stopping.abort();
    return this.#supervision;
  }

  /** @param {Promise<Exit>} first */
  async #supervise(first) {
    const { signal } = this.#stopping;
    let delayMs = firstDelayMs;
    for (let exited = first; ; exited = this.#runHost()) {
      const startedAt = Date.now();
      const { code, description } = await exited;
      if (signal.aborted && code) logger.warn(description);
      if (signal.aborted) return;
      if (Date.now() - startedAt > maxDelayMs) delayMs = firstDelayMs;
      logger.error(`The processors get no jobs, and the next try is in ${delayMs} ms: ${description}`);
      // The wait rejects at a stop.
      await sleep(delayMs, undefined, { signal }).catch(() => {});
      if (signal.aborted) return;
      delayMs = Math.min(delayMs * 2, maxDelayMs);
    }
  }

  /** @returns {Promise<Exit>} */
  async #runHost(onStart = () => {}) {
    const { config, leaseMs } = this.#application;
    this.#host = new HostProcess({ config, leaseMs, attach: (channel) => this.#attach(channel), onStart });
    try {
      return await this.#host.run();
    } catch (error) {
      const advice = "Install it, or set CONSUMER_PROCESSORS=off if this process only adds jobs";
      return { code: null, description: `the program consumer cannot be run (${error}). ${advice}` };
    }
  }

  /** @param {SocketChannel} channel */
  #attach(channel) {
    this.#application.attach(channel);
    if (this.#paused.length > 0) this.#host?.send({ pause: this.#paused });
  }
}

exports.Supervisor = Supervisor;
