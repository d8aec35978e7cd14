"use strict";
const { randomUUID } = require("node:crypto");
const { Module } = require("@nestjs/common");
const { getQueueToken } = require("./decorators.cjs");
const { JobsModule, sharedOptionsToken } = require("./jobs-module.cjs");
const { checkQueueOptions } = require("./options.cjs");
const { Queue } = require("./queue.cjs");
const { refuseMembers, refuseOtherOptions, unsupportedInModule } = require("./unsupported.cjs");

/** @import { DynamicModule, Provider, Type } from "@nestjs/common" */
/** @import { QueueOptions } from "./options.cjs" */
/** @typedef {QueueOptions & {name?: string, configKey?: string}} RegisterQueueOptions */
/** @typedef {{createRegisterQueueOptions(): RegisterQueueOptions | Promise<RegisterQueueOptions>}} RegisterQueueOptionsFactory */
/** @typedef {{createSharedConfiguration(): QueueOptions | Promise<QueueOptions>}} SharedBullConfigurationFactory */

/**
 * @template Options, Factory
 * @typedef {object} AsyncOptions
 * @property {DynamicModule["imports"]} [imports]
 * @property {any[]} [inject]
 * @property {(...values: any[]) => Options | Promise<Options>} [useFactory]
 * @property {Type<Factory>} [useClass]
 * @property {Type<Factory>} [useExisting]
 * @property {Provider[]} [extraProviders]
 */

/** @typedef {AsyncOptions<QueueOptions, SharedBullConfigurationFactory>} SharedAsyncOptions */
/** @typedef {AsyncOptions<RegisterQueueOptions, RegisterQueueOptionsFactory> & RegisterQueueOptions} RegisterQueueAsyncOptions */

const asyncKeys = ["imports", "inject", "useFactory", "useClass", "useExisting", "extraProviders"];

/** Registers queues with the calls of @nestjs/bullmq. */
// biome-ignore lint/complexity/noStaticOnlyClass: NestJS identifies a module by its class.
class BullModule {
  /**
   * Sets the options that all queues share, or those with a configKey.
   * @param {[options: QueueOptions] | [configKey: string, options: QueueOptions]} args
   */
  static forRoot(...args) {
    const [configKey, options] = args.length === 2 ? args : [undefined, args[0]];
    return sharedModule(configKey, { useFactory: () => options });
  }

  /** @param {[options: SharedAsyncOptions] | [configKey: string, options: SharedAsyncOptions]} args */
  static forRootAsync(...args) {
    const [configKey, options] = args.length === 2 ? args : [undefined, args[0]];
    refuseOtherOptions(options, asyncKeys, "BullModule.forRootAsync");
    return sharedModule(configKey, options);
  }

  /** @param {RegisterQueueOptions[]} queues */
  static registerQueue(...queues) {
    return BullModule.registerQueueAsync(...queues);
  }

  /**
   * @param {RegisterQueueAsyncOptions[]} queues
   * @returns {DynamicModule}
   */
  static registerQueueAsync(...queues) {
    return {
      module: BullModule,
      imports: [JobsModule, ...new Set(queues.flatMap((queue) => queue.imports ?? []))],
      providers: queues.flatMap(queueProviders),
      exports: queues.map((queue) => getQueueToken(queue.name)),
    };
  }
}

/**
 * @param {string | undefined} configKey
 * @param {SharedAsyncOptions} source
 * @returns {DynamicModule}
 */
function sharedModule(configKey, source) {
  const token = sharedOptionsToken(configKey);
  const { inject, providers, load } = loaderOf(source, "createSharedConfiguration");
  const useFactory = async (/** @type {unknown[]} */ ...values) => {
    const options = await load(values);
    checkQueueOptions(options, "BullModule.forRoot");
    return options;
  };
  return {
    global: true,
    module: BullModule,
    imports: [JobsModule, ...(source.imports ?? [])],
    providers: [...providers, { provide: token, inject, useFactory }],
    exports: [token],
  };
}

/**
 * A queue's own option replaces the shared one as a whole.
 * @param {RegisterQueueAsyncOptions} registration
 * @returns {Provider[]}
 */
function queueProviders(registration) {
  const { inject, providers, load } = loaderOf(registration, "createRegisterQueueOptions");
  const { configKey, ...written } = Object.fromEntries(Object.entries(registration).filter(([key]) => !asyncKeys.includes(key)));
  const sharedToken = sharedOptionsToken(registration.configKey);
  const useFactory = async (/** @type {QueueOptions | undefined} */ shared, /** @type {unknown[]} */ ...values) => {
    const { name = "default", ...options } = { ...shared, ...written, ...(await load(values)) };
    return new Queue(name, options);
  };
  const queue = { provide: getQueueToken(registration.name), inject: [{ token: sharedToken, optional: !configKey }, ...inject], useFactory };
  // NestJS 10 merges dynamic modules whose metadata looks equal, and it cannot see the options in a closure.
  const identity = { provide: randomUUID(), useValue: null };
  return [...providers, queue, identity];
}

/**
 * Returns the providers and the function that yield asynchronous options.
 * @param {AsyncOptions<any, any>} source
 * @param {string} method of a factory class
 * @returns {{inject: any[], providers: Provider[], load: (values: any[]) => any}}
 */
function loaderOf({ inject = [], useFactory, useClass, useExisting, extraProviders = [] }, method) {
  const factory = useClass ?? useExisting;
  if (useFactory || !factory) return { inject, providers: extraProviders, load: (values) => useFactory?.(...values) ?? {} };
  const providers = useClass ? [useClass, ...extraProviders] : extraProviders;
  return { inject: [factory], providers, load: ([instance]) => instance[method]() };
}

Module({})(BullModule);
refuseMembers(BullModule, "BullModule.", unsupportedInModule);

exports.BullModule = BullModule;
