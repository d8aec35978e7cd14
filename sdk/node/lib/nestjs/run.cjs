// The worker entry of an application. The host calls it for its config, and then as a resident worker.
"use strict";
const { isAbsolute, relative } = require("node:path");
const { ConsoleLogger } = require("@nestjs/common");
const { NestFactory } = require("@nestjs/core");
const { Worker } = require("../worker.cjs");
const { hostConfig } = require("./host-config.cjs");
const { inspect } = require("./inspect.cjs");
const { isResident } = require("./placement.cjs");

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
async function runWorker(module, { prepare, ...options } = {}) {
  const mode = process.argv[2];
  if (mode === "config") return await printConfig(module);
  if (!isResident()) {
    console.error(`The host starts this program. Run: ${hostCommand()}`);
    process.exit(2);
  }
  const app = await NestFactory.createApplicationContext(module, { ...jsonLogging(), ...options });
  const worker = /** @type {NestWorker} */ (app.get(Worker));
  // A written config would not know the queues' keys, and their jobs would wait for ever.
  if (mode !== "work" && worker.explore().length > 0) {
    console.error(`The host must take the queues of @Processor from the application. Run: ${hostCommand()}`);
    process.exit(2);
  }
  await prepare?.(app);
  await worker.run();
  await app.close();
}

/** @param {any} module */
async function printConfig(module) {
  const worker = await inspect(module);
  const processors = worker.explore();
  if (processors.length === 0) throw new Error("the application has no class with the @Processor of goconsumer/nestjs: check its imports");
  const command = [process.execPath, ...process.execArgv, entryPoint(), "work"];
  const config = hostConfig(processors, worker.sharedOptions(), { command });
  await new Promise((resolve) => process.stdout.write(`\n${config}\n`, resolve));
  process.exit(0);
}

/** The host reads the level of a JSON record. The logger of NestJS 10 cannot write them. */
function jsonLogging() {
  return "printAsJson" in ConsoleLogger.prototype ? { logger: new ConsoleLogger({ json: true }) } : {};
}

/** The path is relative to the working directory, so that the workers follow a release symlink. */
function entryPoint() {
  const path = relative(process.cwd(), process.argv[1]);
  return path.startsWith("..") || isAbsolute(path) ? process.argv[1] : path;
}

function hostCommand() {
  return `consumer run --all --app-config='${JSON.stringify(["node", entryPoint(), "config"])}'`;
}

exports.printConfig = printConfig;
exports.runWorker = runWorker;
