// Runs the calls that a host sends, until its input ends.
"use strict";
const { Call } = require("./call.cjs");
const { Channel } = require("./channel.cjs");
const { Requests } = require("./checkpoint.cjs");
const { context } = require("./context.cjs");
const { parse, stringify } = require("./json.cjs");
const { Output } = require("./output.cjs");
const { describe, encodeReply } = require("./reply.cjs");
const { flushSentry } = require("./sentry.cjs");
const { holdTermination } = require("./termination.cjs");

/** @import { Dispatcher } from "./dispatcher.cjs" */
/** @import { Reply } from "./reply.cjs" */
/** @import { SocketChannel } from "./socket-channel.cjs" */

const exitAfterMs = 2000;

class Session {
  #dispatcher;
  #channel;
  #requests;
  #output = new Output((json) => this.#channel.send(json));
  /** @type {Map<number | undefined, Call>} */
  #calls = new Map(); // by run, which protocol 2 lacks
  #retired = false;
  #onIdle = () => {};

  /**
   * @param {Dispatcher} dispatcher
   * @param {Channel | SocketChannel} [channel]
   */
  constructor(dispatcher, channel = new Channel()) {
    this.#dispatcher = dispatcher;
    this.#channel = channel;
    this.#requests = new Requests(channel);
  }

  /** Runs calls inside an application, which keeps its output, its signals and its uncaught errors. */
  async runAttached() {
    await this.#channel.listen((line) => this.#onLine(line));
    // A live host ends the input only after the last reply.
    for (const call of this.#calls.values()) this.#cancel(call, "shutdown");
    await this.#awaitCalls();
  }

  /**
   * Runs calls in a process that belongs to the host.
   * @param {string} [retirement] the reason, if the application has already retired the worker
   */
  async run(retirement) {
    const listeners = Object.entries({ unhandledRejection: this.#onRejection, uncaughtException: this.#onException, exit: this.#channel.flush });
    for (const [event, listener] of listeners) process.on(event, listener);
    // In protocol 2, the host sends the signal to end a job.
    const releaseTermination = this.#channel.protocol === 3 ? holdTermination((signal) => this.retire(signal)) : undefined;
    try {
      const listening = this.#channel.listen((line) => this.#onLine(line));
      if (this.#channel.protocol === 3) this.#output.capture();
      if (retirement !== undefined) this.retire(retirement);
      await listening;
      await this.#awaitCalls();
      await flushSentry();
    } finally {
      this.#output.release();
      this.#channel.flush();
      for (const [event, listener] of listeners) process.off(event, listener);
      releaseTermination?.();
    }
  }

  /** @param {string} reason */
  retire(reason) {
    if (this.#retired) return;
    this.#retired = true;
    if (this.#channel.protocol === 3) this.#channel.send(JSON.stringify({ retire: reason }));
    else if (this.#calls.size === 0) this.#leave();
  }

  async #awaitCalls() {
    this.#requests.end();
    if (this.#calls.size > 0) await new Promise((resolve) => (this.#onIdle = () => resolve(undefined)));
  }

  /**
   * @param {Call} call
   * @param {string} reason
   */
  #cancel(call, reason) {
    context.run({ call, job: call.isBulk ? undefined : call.jobs[0] }, () => call.cancel(reason));
  }

  /** Retires in protocol 2, where the host gives an unread job to the next worker once this one has exited. */
  #leave() {
    this.#channel.stopListening();
    setTimeout(() => process.exit(), exitAfterMs).unref();
  }

  /** @param {string} line */
  #onLine(line) {
    if (line.trim() === "") return;
    let message;
    try {
      message = parse(line, { keepOrder: line.includes('"workflowNeeds"') });
    } catch (error) {
      // The job is valid JSON, but nested too deeply for a reviver.
      const { run, jobId } = JSON.parse(line);
      this.#channel.send(JSON.stringify({ run, jobId, status: "FAIL", error: `decode job: ${error}`, split: true }));
      return;
    }
    const request = this.#channel.protocol === 3 ? message : { job: message };
    if (request.cancel) {
      const call = this.#calls.get(request.run);
      if (call) this.#cancel(call, request.cancel);
      return;
    }
    if (request.answer) {
      this.#requests.deliver(request);
      return;
    }
    const call = new Call(request, (report) => this.#report(call, report), this.#requests);
    this.#calls.set(call.run, call);
    this.#dispatcher.run(call).then(
      (replies) => this.#end(call, replies),
      (error) => this.#fail(call, error),
    );
  }

  /**
   * @param {Call} call
   * @param {{retire?: string}} message
   */
  #report(call, message) {
    if (message.retire !== undefined) this.retire(message.retire);
    else if (!call.ended) this.#channel.send(stringify(message, { lenient: true }));
  }

  /**
   * @param {Call} call
   * @param {Reply[]} replies
   */
  #end(call, replies) {
    if (call.ended) return;
    call.ended = true;
    this.#calls.delete(call.run);
    this.#output.endCall(call);
    const json = this.#encode(call, replies);
    if (this.#calls.size > 0) {
      this.#channel.sendSoon(json);
      return;
    }
    if (this.#retired && this.#channel.protocol === 2) this.#leave();
    this.#channel.send(json);
    this.#onIdle();
  }

  /**
   * @param {Call} call
   * @param {Reply[]} replies
   */
  #encode({ run, jobs, isBulk }, replies) {
    if (isBulk) return `{"run":${run},"results":[${replies.map((reply, index) => `{${encodeReply(reply, jobs[index])}}`).join()}]}`;
    if (run !== undefined) return `{"run":${run},${encodeReply(replies[0], jobs[0])}}`;
    return `{"jobId":${JSON.stringify(jobs[0].id)},${encodeReply(replies[0], jobs[0])}}`;
  }

  /**
   * @param {Call} call
   * @param {unknown} error
   */
  #fail(call, error) {
    this.#end(call, call.jobs.map(() => ({ status: "RETRY", error: describe(error) })));
  }

  #onRejection = (/** @type {unknown} */ error) => this.#onStrayError("unhandled rejection", error, false);

  #onException = (/** @type {unknown} */ error) => this.#onStrayError("uncaught exception", error, true);

  /**
   * Node would exit, which costs every running job an attempt. Only the job that caused the error
   * fails instead. Its handler may never return, so the worker is then replaced.
   * @param {string} kind
   * @param {unknown} error
   * @param {boolean} fatal the application's state is unknown
   */
  async #onStrayError(kind, error, fatal) {
    const { call, job } = context.getStore() ?? {};
    const running = call && !call.ended;
    console.error(`${kind}: ${describe(error)}`);
    if (fatal || running) this.retire(kind);
    const hooks = this.#dispatcher.callErrorHooks(error, job);
    if (running) {
      this.#fail(call, error);
      call.abort(error);
    }
    await hooks;
  }
}

exports.Session = Session;
