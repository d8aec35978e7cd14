export { isResident };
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
    onApplicationShutdown(): Promise<void>;
    /** Registers the handlers and returns the workers of the processors. */
    explore(): QueueWorker[];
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
/** Reports whether a host has started this process. It holds until the worker runs, which removes the variable. */
declare function isResident(): boolean;
/** Provides the Worker that runs the methods with @JobHandler and the classes with @Processor. BullModule imports it. */
declare class JobsModule {
}
