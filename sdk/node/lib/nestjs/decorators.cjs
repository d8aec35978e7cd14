// The decorators. Those of methods keep their metadata by the method's name and not on its function,
// so it survives another decorator that replaces the function.
"use strict";
const { Inject, Injectable } = require("@nestjs/common");
const { REQUEST } = require("@nestjs/core");
const { checkWorkerOptions } = require("./options.cjs");
const { refuseOtherOptions } = require("./unsupported.cjs");
const { WorkerHost } = require("./worker-host.cjs");

/** @import { Scope } from "@nestjs/common" */
/** @import { WorkerOptions } from "./options.cjs" */
/** @typedef {{name?: string, scope?: Scope, durable?: boolean, configKey?: string}} ProcessorOptions */
/** @typedef {{queue: string, configKey?: string, options: WorkerOptions}} ProcessorMark */
/** @typedef {{pattern: string, bulk?: boolean} | {event: string}} MethodMark */

const workerEvents = /** @type {const} */ (["active", "closed", "closing", "completed", "drained", "error", "failed", "progress", "ready", "stalled"]);

const processorKey = Symbol("processor");
const methodKey = Symbol("job method");

/**
 * The queues of all classes with @Processor that this process has loaded.
 * @type {Set<string>}
 */
const declaredQueues = new Set();

/** The injection token of the job in a request-scoped provider. */
const JOB_REF = REQUEST;

/**
 * Marks a WorkerHost as the processor of a queue.
 * @param {string | ProcessorOptions} [queue]
 * @param {WorkerOptions} [options]
 * @returns {ClassDecorator}
 */
function Processor(queue, options = {}) {
  const settings = typeof queue === "object" ? queue : { name: queue };
  const { name = "default", configKey, scope, durable } = settings;
  return (target) => {
    const owner = `@Processor of ${target.name}`;
    refuseOtherOptions(settings, ["name", "configKey", "scope", "durable"], owner);
    checkWorkerOptions(options, owner);
    if (!(target.prototype instanceof WorkerHost)) throw new TypeError(`${owner}: the class must extend the WorkerHost of goconsumer/nestjs`);
    Injectable({ scope, durable })(target);
    Reflect.defineMetadata(processorKey, { queue: name, configKey, options }, target);
    declaredQueues.add(name);
  };
}

/**
 * Marks a method of a processor as a listener.
 * @param {(typeof workerEvents)[number]} event
 */
function OnWorkerEvent(event) {
  if (!workerEvents.includes(event)) throw new TypeError(`goconsumer/nestjs does not emit the worker event ${event}: the events are ${workerEvents.join(", ")}`);
  return markMethod({ event });
}

/**
 * Marks a method of a provider or controller as the handler for a job type, or a pattern with *.
 * @param {string} pattern
 * @param {{bulk?: boolean}} [options] with bulk, the method takes an array of jobs
 */
function JobHandler(pattern, options = {}) {
  refuseOtherOptions(options, ["bulk"], `@JobHandler(${pattern})`);
  return markMethod({ pattern, bulk: options.bulk });
}

/**
 * Injects a queue of BullModule.registerQueue.
 * @param {string} [name]
 * @returns {PropertyDecorator & ParameterDecorator}
 */
function InjectQueue(name) {
  return Inject(getQueueToken(name));
}

/**
 * Returns the injection token of a queue.
 * @param {string} [name]
 */
function getQueueToken(name) {
  return `BullQueue_${name || "default"}`;
}

/**
 * @param {MethodMark} mark
 * @returns {MethodDecorator}
 */
function markMethod(mark) {
  return (prototype, name) => {
    const marks = Reflect.getOwnMetadata(methodKey, prototype, name) ?? [];
    Reflect.defineMetadata(methodKey, [...marks, mark], prototype, name);
  };
}

/**
 * Yields the marks of a class's methods. A method that overrides another does not inherit its marks.
 * @param {Function} type
 * @returns {Generator<[method: string, mark: MethodMark], void>}
 */
function* methodMarksOf(type) {
  const seen = new Set();
  for (let prototype = type.prototype; prototype && prototype !== Object.prototype; prototype = Object.getPrototypeOf(prototype)) {
    for (const name of Object.getOwnPropertyNames(prototype)) {
      if (seen.has(name)) continue;
      seen.add(name);
      for (const mark of Reflect.getOwnMetadata(methodKey, prototype, name) ?? []) yield [name, mark];
    }
  }
}

/**
 * @param {Function} type
 * @returns {ProcessorMark | undefined}
 */
function processorMarkOf(type) {
  return Reflect.getMetadata(processorKey, type);
}

exports.declaredQueues = declaredQueues;
exports.getQueueToken = getQueueToken;
exports.InjectQueue = InjectQueue;
exports.JOB_REF = JOB_REF;
exports.JobHandler = JobHandler;
exports.methodMarksOf = methodMarksOf;
exports.OnWorkerEvent = OnWorkerEvent;
exports.Processor = Processor;
exports.processorMarkOf = processorMarkOf;
