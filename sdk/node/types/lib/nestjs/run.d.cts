export { printConfig };
export { runWorker };
import { NestFactory } from "@nestjs/core";
import type { INestApplicationContext } from "@nestjs/common";
export type ContextOptions = NonNullable<Parameters<typeof NestFactory.createApplicationContext>[1]>;
/** @import { INestApplicationContext } from "@nestjs/common" */
/** @import { NestWorker } from "./jobs-module.cjs" */
/** @typedef {NonNullable<Parameters<typeof NestFactory.createApplicationContext>[1]>} ContextOptions */
/**
 * Loads the application without its HTTP server, and runs jobs until the host stops the worker.
 * With the argument `config`, it prints the config for the host's --app-config instead.
 * @param {any} module the root module
 * @param {ContextOptions & {prepare?: (app: INestApplicationContext) => unknown}} [options] prepare is called before the first job
 * @returns {Promise<void>}
 */
declare function runWorker(module: any, { prepare, ...options }?: ContextOptions & {
    prepare?: (app: INestApplicationContext) => unknown;
}): Promise<void>;
/** @param {any} module */
declare function printConfig(module: any): Promise<void>;
