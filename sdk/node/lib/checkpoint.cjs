// Loads and saves checkpoints, at the host or for a unit test in memory.
"use strict";
const { CheckpointError } = require("./errors.cjs");
const { parse, stringify } = require("./json.cjs");
const { Defer, Yielded } = require("./outcome.cjs");

/** @import { Channel } from "./channel.cjs" */
/** @import { SocketChannel } from "./socket-channel.cjs" */
/** @typedef {{answer?: number, checkpoint?: unknown, yield?: boolean, error?: string, unavailable?: boolean}} Answer */

const maxBytes = 64 * 1024;
const outageDelayMs = 1000;

/**
 * The jobs whose save has thrown Yielded. The host ignores how their runs end.
 * @type {WeakSet<object>}
 */
const yieldedJobs = new WeakSet();

/** Matches the host's answers to the requests that wait for them. */
class Requests {
  #lastNumber = 0;
  /** @type {Map<number | undefined, (answer: Answer) => void>} */
  #waiting = new Map();
  #ended = false;

  /** @param {Channel | SocketChannel} channel */
  constructor(channel) {
    this.channel = channel;
  }

  /**
   * Sends a request, and returns its answer or throws its error.
   * @param {string} members JSON without the braces
   * @returns {Promise<Answer>}
   */
  async ask(members) {
    this.#lastNumber += 1;
    /** @type {Promise<Answer>} */
    const answered = new Promise((resolve) => this.#waiting.set(this.#lastNumber, resolve));
    if (this.#ended) this.end();
    else this.channel.send(`{"request":${this.#lastNumber},${members}}`);
    const answer = await answered;
    if (answer.unavailable) throw new Defer(answer.error, { delayMs: outageDelayMs });
    if (answer.error !== undefined) throw new CheckpointError(answer.error);
    return answer;
  }

  /** @param {Answer} answer */
  deliver(answer) {
    this.#waiting.get(answer.answer)?.(answer);
    this.#waiting.delete(answer.answer);
  }

  /** Fails the open requests, because the host's input has ended. */
  end() {
    this.#ended = true;
    for (const number of this.#waiting.keys()) this.deliver({ answer: number, error: "the host has closed the connection" });
  }
}

/** The checkpoint of one job. Without requests, it stays in memory. */
class Checkpoint {
  #text;
  #requests;
  #address;

  /**
   * @param {unknown} value
   * @param {Requests} [requests]
   * @param {object} [address] names the job in messages to the host
   */
  constructor(value, requests, address = {}) {
    this.#text = stringify(value ?? null);
    this.#requests = requests;
    this.#address = JSON.stringify(address).slice(1, -1);
  }

  /** @returns {Promise<any>} undefined if there is none */
  async load() {
    if (!this.#requests?.channel.answersRequests) return parse(this.#text) ?? undefined;
    const answer = await this.#requests.ask(this.#address);
    return answer.checkpoint;
  }

  /**
   * @param {unknown} value
   * @param {boolean} wait
   * @param {Map<string, object>} steps the host adds them first, and they are then removed
   * @param {string[]} [skip] the host saves them with the value
   */
  async save(value, wait, steps, skip = []) {
    const text = encode(value);
    const requests = this.#requests;
    if (!requests) {
      this.#text = text;
      return;
    }
    // Behind a wrapper that clears the environment, the host would ignore the save.
    if (!requests.channel.hostKeepsCheckpoints) throw new CheckpointError("cannot save a checkpoint without CONSUMER_CHECKPOINTS: pass the host's environment on to the worker");
    const sent = [...steps.keys()];
    let members = `${this.#address},"checkpoint":${text}`;
    if (sent.length > 0) members += `,"steps":${stringify(steps, { lenient: true })}`;
    if (skip.length > 0) members += `,"skip":${stringify(skip, { lenient: true })}`;
    /** @type {Answer} */
    let answer = {};
    if (requests.channel.answersRequests) {
      answer = await requests.ask(wait ? `${members},"wait":true` : members);
    } else {
      this.#text = text;
      requests.channel.send(`{${members}}`);
    }
    for (const name of sent) steps.delete(name);
    if (answer.yield) throw new Yielded("the job yields at its checkpoint");
  }
}

/** @param {unknown} value */
function encode(value) {
  let text;
  try {
    text = stringify(value ?? null);
  } catch (cause) {
    throw new CheckpointError(`invalid checkpoint: ${cause}`);
  }
  if (text === undefined) throw new CheckpointError(`invalid checkpoint: a ${typeof value} has no JSON`);
  const size = Buffer.byteLength(text);
  if (size > maxBytes) throw new CheckpointError(`invalid checkpoint: it has ${size} bytes, and the limit is ${maxBytes}`);
  return text;
}

exports.Checkpoint = Checkpoint;
exports.Requests = Requests;
exports.yieldedJobs = yieldedJobs;
