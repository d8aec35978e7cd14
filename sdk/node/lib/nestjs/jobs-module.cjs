// Finds the application's handlers and processors, and connects them to a Worker.
"use strict";
const { HttpException, Inject, Injectable, Module } = require("@nestjs/common");
const { ContextIdFactory, DiscoveryModule, DiscoveryService, ModuleRef } = require("@nestjs/core");
const { STOP_SIGNALS } = require("../termination.cjs");
const { Worker } = require("../worker.cjs");
const { BullQueue } = require("./bullmq-queue.cjs");
const { getQueueToken, methodMarksOf, processorMarkOf } = require("./decorators.cjs");
const { hostConfig, leaseOf, processName } = require("./host-config.cjs");
const { logger } = require("./log.cjs");
const { Orphans } = require("./orphans.cjs");
const { isResident, startsOwnHost } = require("./placement.cjs");
const { Queue } = require("./queue.cjs");
const { QueueWorker } = require("./queue-worker.cjs");
const { Supervisor } = require("./supervisor.cjs");
const { muteScheduledMethods, stopRegisteredTimers } = require("./timers.cjs");
const { requireMembers } = require("./versions.cjs");
const { setWorker } = require("./worker-host.cjs");

/** @import { ProcessorMark } from "./decorators.cjs" */
/** @import { QueueOptions } from "./options.cjs" */
/** @typedef {ReturnType<DiscoveryService["getProviders"]>[number]} Provider */

/** @param {string} [configKey] */
function sharedOptionsToken(configKey) {
  return `BULLMQ_CONFIG(${configKey || "default"})`;
}

/** The Worker that the application can inject. */
class NestWorker extends Worker {
  #discovery;
  #modules;
  /** @type {Map<unknown, QueueWorker>} */
  #processors = new Map();
  #isExplored = false;
  /** @type {Supervisor | undefined} */
  #supervisor;
  #orphans = new Orphans();

  /**
   * @param {DiscoveryService} discovery
   * @param {ModuleRef} modules
   */
  constructor(discovery, modules) {
    super();
    this.#discovery = discovery;
    this.#modules = modules;
  }

  onModuleInit() {
    this.explore();
    if (isResident()) muteScheduledMethods(this.#discovery.getProviders());
  }

  async onApplicationBootstrap() {
    const processors = this.explore().filter(({ name }) => !this.#hasMockQueue(name));
    if (processors.length === 0 || this.#supervisor || !startsOwnHost()) return;
    const config = (/** @type {string} */ socket) => hostConfig(processors, this.sharedOptions(), { socket });
    // Options that no host supports must stop the start, but the supervisor would only log them.
    config("");
    this.use((job, next) => this.#orphans.guard(job, next));
    const supervisor = new Supervisor({ config, leaseMs: leaseOf(processors), attach: (channel) => this.runAttached(channel) });
    await supervisor.start();
    this.#supervisor = supervisor;
    for (const processor of processors) {
      processor.announce(() => supervisor.pause(processName(processor)));
      void nameJobsInBullMQ(processor);
    }
  }

  /** Does not wait, because a running job may rely on another provider's hook to end it. */
  onModuleDestroy() {
    void this.#supervisor?.stop();
  }

  /** Gateways, queues and most database modules close after this hook, so the running jobs can still use them. */
  async beforeApplicationShutdown() {
    if (!this.#supervisor) return;
    await this.#supervisor.stop();
    await this.#orphans.awaitAll();
    for (const processor of this.#processors.values()) await processor.end();
  }

  async onApplicationShutdown() {
    for (const processor of this.#processors.values()) await processor.store.close();
  }

  /** Registers the handlers and returns the workers of the processors. */
  explore() {
    if (!this.#isExplored) {
      this.#isExplored = true;
      for (const [provider, type] of this.#classes()) this.#register(provider, type);
    }
    return [...this.#processors.values()];
  }

  /** Returns the options of each queue that the application registers or processes, by its name. */
  queues() {
    const queues = new Map(this.explore().map(({ name, queueOptions }) => [name, queueOptions]));
    for (const { instance } of this.#discovery.getProviders()) {
      if (instance instanceof Queue && !queues.has(instance.name)) queues.set(instance.name, instance.opts);
    }
    return queues;
  }

  /**
   * Returns the options of BullModule.forRoot.
   * @param {string} [configKey]
   * @returns {QueueOptions | undefined}
   */
  sharedOptions(configKey) {
    return this.#find(sharedOptionsToken(configKey));
  }

  /**
   * Leaves the shutdown hooks to the app.close() that follows. The listener of enableShutdownHooks() would
   * run them a second time. With this one, a stop signal makes the worker finish its jobs and return.
   * @override
   */
  async run() {
    for (const signal of STOP_SIGNALS) process.removeAllListeners(signal).on(signal, () => {});
    stopRegisteredTimers(this.#discovery.getProviders());
    for (const processor of this.#processors.values()) {
      processor.announce();
      void nameJobsInBullMQ(processor);
    }
    await super.run();
    for (const processor of this.#processors.values()) await processor.end();
  }

  /**
   * Yields each provider and controller with its class. Aliases of one instance count once.
   * @returns {Generator<[Provider, Function], void>}
   */
  *#classes() {
    const seen = new Set();
    for (const provider of [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]) {
      requireMembers("@nestjs/core", provider, ["isDependencyTreeStatic", "isTransient"]);
      const isClassProvider = provider.metatype && !provider.inject;
      const type = isClassProvider ? provider.metatype : provider.instance?.constructor;
      const identity = singletonOf(provider) ?? provider;
      if (typeof type !== "function" || seen.has(identity)) continue;
      seen.add(identity);
      yield [provider, type];
    }
  }

  /**
   * @param {Provider} provider
   * @param {Function} type
   */
  #register(provider, type) {
    this.#refuseStrayProcessor(type);
    const processorMark = processorMarkOf(type);
    const processor = processorMark && this.#addProcessor(provider, type, processorMark);
    for (const [method, mark] of methodMarksOf(type)) {
      if ("pattern" in mark) {
        const handler = (/** @type {unknown} */ argument) => this.#call(provider, method, [argument]);
        if (mark.bulk) this.handleBulk(mark.pattern, handler);
        else this.handle(mark.pattern, handler);
        continue;
      }
      if (!processor) throw new Error(`${type.name}.${method} has @OnWorkerEvent, so its class needs @Processor`);
      processor.on(mark.event, (...values) => this.#call(provider, method, values));
    }
  }

  /**
   * @param {Provider} provider
   * @param {Function} type
   * @param {ProcessorMark} mark
   */
  #addProcessor(provider, type, { queue, configKey, options }) {
    const registered = this.#find(getQueueToken(queue));
    /** @type {QueueOptions | undefined} */
    const queueOptions = registered ? (registered.opts ?? {}) : this.sharedOptions(configKey);
    if (!queueOptions) throw new Error(`${type.name} processes the queue ${queue}, which needs BullModule.registerQueue or BullModule.forRoot`);
    if (this.#processors.has(queue)) {
      throw new Error(`${type.name} is a second processor of the queue ${queue}: keep one, provide it in one module, and switch on job.name in it`);
    }
    const processor = new QueueWorker(queue, queueOptions, options, (...values) => this.#call(provider, "process", values));
    this.#processors.set(queue, processor);
    setWorker(singletonOf(provider) ?? type.prototype, processor);
    this.handleFirst(
      (job) => this.#processors.has(job.meta.bullQueue),
      (job) => this.#processors.get(job.meta.bullQueue)?.handle(job),
    );
    return processor;
  }

  /**
   * Nothing would run a processor that still imports from @nestjs/bullmq, unless that module is in use as well.
   * @param {Function} type
   */
  #refuseStrayProcessor(type) {
    if (!Reflect.hasMetadata("bullmq:processor_metadata", type)) return;
    const hasBullMQ = this.#discovery.getProviders().some((provider) => provider.name === "BullExplorer");
    if (!hasBullMQ) throw new Error(`${type.name} has the @Processor of @nestjs/bullmq: import it from goconsumer/nestjs`);
  }

  /**
   * A test that replaces a queue has no connection for its processor.
   * @param {string} name
   */
  #hasMockQueue(name) {
    const queue = this.#find(getQueueToken(name));
    return Boolean(queue) && !(queue instanceof Queue);
  }

  /** @param {string} token */
  #find(token) {
    return this.#discovery.getProviders().find((provider) => provider.token === token)?.instance;
  }

  /**
   * A scoped provider is created for the call, and has the first argument as its REQUEST.
   * @param {Provider} provider
   * @param {string} method
   * @param {unknown[]} values
   */
  async #call(provider, method, values) {
    const instance = isSingleton(provider) ? provider.instance : await this.#resolve(provider, values[0]);
    try {
      return await instance[method](...values);
    } catch (error) {
      explain(error);
      throw error;
    }
  }

  /**
   * @param {Provider} provider
   * @param {unknown} request
   */
  #resolve(provider, request) {
    const context = ContextIdFactory.create();
    this.#modules.registerRequestByContextId(request, context);
    return this.#modules.resolve(provider.token, context, { strict: false });
  }
}

/** @param {QueueWorker} processor */
async function nameJobsInBullMQ({ name, store, queueOptions }) {
  // The Redis user may be kept from BullMQ's keys, and the application may close before the reply.
  const summary = await new BullQueue(store.client, name, queueOptions.prefix).summary().catch(() => "");
  if (summary) logger.warn(`The queue ${name} has jobs in BullMQ, which do not run here (${summary}). Run: npx consumer-nestjs move-bullmq`);
}

/**
 * A command also sees factories that have no result yet.
 * @param {Provider} provider
 */
function singletonOf(provider) {
  return isSingleton(provider) ? provider.instance : undefined;
}

/** @param {Provider} provider */
function isSingleton(provider) {
  return provider.isDependencyTreeStatic() && !provider.isTransient;
}

/**
 * Adds the messages of a validation error, which its stack lacks, to the job's error.
 * @param {unknown} error
 */
function explain(error) {
  if (!(error instanceof HttpException)) return;
  const { message } = /** @type {{message?: unknown}} */ (error.getResponse());
  if (Array.isArray(message)) error.cause ??= message.join("; ");
}

/** Provides the Worker that runs the methods with @JobHandler and the classes with @Processor. BullModule imports it. */
class JobsModule {}

Injectable()(NestWorker);
Inject(DiscoveryService)(NestWorker, undefined, 0);
Inject(ModuleRef)(NestWorker, undefined, 1);
Module({ imports: [DiscoveryModule], providers: [{ provide: Worker, useClass: NestWorker }], exports: [Worker] })(JobsModule);

exports.JobsModule = JobsModule;
exports.NestWorker = NestWorker;
exports.sharedOptionsToken = sharedOptionsToken;
