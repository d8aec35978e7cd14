export { JobsModule };
export { NestWorker };
export { sharedOptionsToken };
import { ContextIdFactory, DiscoveryModule, DiscoveryService, ModuleRef } from "@nestjs/core";
import { Worker } from "../worker.cjs";
import { QueueWorker } from "./queue-worker.cjs";
import type { QueueOptions } from "./options.cjs";
export type Provider = ReturnType<DiscoveryService["getProviders"]>[number];
/** @import { ProcessorMark } from "./decorators.cjs" */
/** @import { QueueOptions } from "./options.cjs" */
/** @typedef {ReturnType<DiscoveryService["getProviders"]>[number]} Provider */
/** @param {string} [configKey] */
declare function sharedOptionsToken(configKey?: string): string;
/** The Worker that the application can inject. */
declare class NestWorker extends Worker {
    #private;
    /**
     * @param {DiscoveryService} discovery
     * @param {ModuleRef} modules
     */
    constructor(discovery: DiscoveryService, modules: ModuleRef);
    onModuleInit(): void;
    onApplicationBootstrap(): Promise<void>;
    /** Does not wait, because a running job may rely on another provider's hook to end it. */
    onModuleDestroy(): void;
    /** Gateways, queues and most database modules close after this hook, so the running jobs can still use them. */
    beforeApplicationShutdown(): Promise<void>;
    onApplicationShutdown(): Promise<void>;
    /** Registers the handlers and returns the workers of the processors. */
    explore(): QueueWorker[];
    /** Returns the options of each queue that the application registers or processes, by its name. */
    queues(): Map<string, QueueOptions>;
    /**
     * Returns the options of BullModule.forRoot.
     * @param {string} [configKey]
     * @returns {QueueOptions | undefined}
     */
    sharedOptions(configKey?: string): QueueOptions | undefined;
    /**
     * Leaves the shutdown hooks to the app.close() that follows. The listener of enableShutdownHooks() would
     * run them a second time. With this one, a stop signal makes the worker finish its jobs and return.
     * @override
     */
    run(): Promise<void>;
}
/** Provides the Worker that runs the methods with @JobHandler and the classes with @Processor. BullModule imports it. */
declare class JobsModule {
}
