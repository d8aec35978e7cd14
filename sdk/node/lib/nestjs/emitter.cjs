"use strict";
const { EventEmitter } = require("node:events");
const { describe } = require("../reply.cjs");

/** An emitter whose listeners cannot fail the operation or the job that emits. */
class Emitter extends EventEmitter {
  /** @type {Set<Promise<void>>} */
  #running = new Set();

  /**
   * Errors of listeners become error events, which are printed if nothing listens to them.
   * @override
   * @param {string | symbol} event
   * @param {any[]} values
   */
  emit(event, ...values) {
    const listeners = this.rawListeners(event);
    if (event === "error" && listeners.length === 0) console.error(describe(values[0]));
    for (const listener of listeners) {
      const call = this.#call(listener, event, values);
      this.#running.add(call);
      call.then(() => this.#running.delete(call));
    }
    return listeners.length > 0;
  }

  /**
   * Waits for the asynchronous listeners that have been called.
   * @protected
   */
  async awaitListeners() {
    await Promise.all(this.#running);
  }

  /**
   * @param {Function} listener
   * @param {string | symbol} event
   * @param {unknown[]} values
   */
  async #call(listener, event, values) {
    try {
      await listener.apply(this, values);
    } catch (error) {
      if (event === "error") console.error(describe(error));
      else this.emit("error", error);
    }
  }
}

exports.Emitter = Emitter;
