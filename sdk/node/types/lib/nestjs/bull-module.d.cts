export { BullModule };
import type { DynamicModule, Provider, Type } from "@nestjs/common";
import type { QueueOptions } from "./options.cjs";
export type RegisterQueueOptions = QueueOptions & {
    name?: string;
    configKey?: string;
};
export type RegisterQueueOptionsFactory = {
    createRegisterQueueOptions(): RegisterQueueOptions | Promise<RegisterQueueOptions>;
};
export type SharedBullConfigurationFactory = {
    createSharedConfiguration(): QueueOptions | Promise<QueueOptions>;
};
export type AsyncOptions<Options, Factory> = {
    imports?: DynamicModule["imports"];
    inject?: any[];
    useFactory?: (...values: any[]) => Options | Promise<Options>;
    useClass?: Type<Factory>;
    useExisting?: Type<Factory>;
    extraProviders?: Provider[];
};
export type SharedAsyncOptions = AsyncOptions<QueueOptions, SharedBullConfigurationFactory>;
export type RegisterQueueAsyncOptions = AsyncOptions<RegisterQueueOptions, RegisterQueueOptionsFactory> & RegisterQueueOptions;
/** Registers queues with the calls of @nestjs/bullmq. */
declare class BullModule {
    /**
     * Sets the options that all queues share, or those with a configKey.
     * @param {[options: QueueOptions] | [configKey: string, options: QueueOptions]} args
     */
    static forRoot(...args: [options: QueueOptions] | [configKey: string, options: QueueOptions]): DynamicModule;
    /** @param {[options: SharedAsyncOptions] | [configKey: string, options: SharedAsyncOptions]} args */
    static forRootAsync(...args: [options: SharedAsyncOptions] | [configKey: string, options: SharedAsyncOptions]): DynamicModule;
    /** @param {RegisterQueueOptions[]} queues */
    static registerQueue(...queues: RegisterQueueOptions[]): DynamicModule;
    /**
     * @param {RegisterQueueAsyncOptions[]} queues
     * @returns {DynamicModule}
     */
    static registerQueueAsync(...queues: RegisterQueueAsyncOptions[]): DynamicModule;
}
