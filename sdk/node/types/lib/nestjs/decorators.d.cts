export { declaredQueues };
export { getQueueToken };
export { InjectQueue };
export { JOB_REF };
export { JobHandler };
export { methodMarksOf };
export { OnWorkerEvent };
export { Processor };
export { processorMarkOf };
import type { Scope } from "@nestjs/common";
import type { WorkerOptions } from "./options.cjs";
export type ProcessorOptions = {
    name?: string;
    scope?: Scope;
    durable?: boolean;
    configKey?: string;
};
export type ProcessorMark = {
    queue: string;
    configKey?: string;
    options: WorkerOptions;
};
export type MethodMark = {
    pattern: string;
    bulk?: boolean;
} | {
    event: string;
};
/** @import { Scope } from "@nestjs/common" */
/** @import { WorkerOptions } from "./options.cjs" */
/** @typedef {{name?: string, scope?: Scope, durable?: boolean, configKey?: string}} ProcessorOptions */
/** @typedef {{queue: string, configKey?: string, options: WorkerOptions}} ProcessorMark */
/** @typedef {{pattern: string, bulk?: boolean} | {event: string}} MethodMark */
declare const workerEvents: readonly ["active", "closed", "closing", "completed", "drained", "error", "failed", "progress", "ready", "stalled"];
/**
 * The queues of all classes with @Processor that this process has loaded.
 * @type {Set<string>}
 */
declare const declaredQueues: Set<string>;
/** The injection token of the job in a request-scoped provider. */
declare const JOB_REF = "REQUEST";
/**
 * Marks a WorkerHost as the processor of a queue.
 * @param {string | ProcessorOptions} [queue]
 * @param {WorkerOptions} [options]
 * @returns {ClassDecorator}
 */
declare function Processor(queue?: string | ProcessorOptions, options?: WorkerOptions): ClassDecorator;
/**
 * Marks a method of a processor as a listener.
 * @param {(typeof workerEvents)[number]} event
 */
declare function OnWorkerEvent(event: (typeof workerEvents)[number]): MethodDecorator;
/**
 * Marks a method of a provider or controller as the handler for a job type, or a pattern with *.
 * @param {string} pattern
 * @param {{bulk?: boolean}} [options] with bulk, the method takes an array of jobs
 */
declare function JobHandler(pattern: string, options?: {
    bulk?: boolean;
}): MethodDecorator;
/**
 * Injects a queue of BullModule.registerQueue.
 * @param {string} [name]
 * @returns {PropertyDecorator & ParameterDecorator}
 */
declare function InjectQueue(name?: string): PropertyDecorator & ParameterDecorator;
/**
 * Returns the injection token of a queue.
 * @param {string} [name]
 */
declare function getQueueToken(name?: string): string;
/**
 * Yields the marks of a class's methods. A method that overrides another does not inherit its marks.
 * @param {Function} type
 * @returns {Generator<[method: string, mark: MethodMark], void>}
 */
declare function methodMarksOf(type: Function): Generator<[method: string, mark: MethodMark], void>;
/**
 * @param {Function} type
 * @returns {ProcessorMark | undefined}
 */
declare function processorMarkOf(type: Function): ProcessorMark | undefined;
