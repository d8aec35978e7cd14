#!/usr/bin/env node
// The command consumer-nestjs. It gives the commands of consumer the config of a built application.
"use strict";
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { existsSync } = require("node:fs");
const { pathToFileURL } = require("node:url");
const { findBinary } = require("../binary.cjs");
const { killWithThisProcess } = require("../watchdog.cjs");

const usage = `Usage:
  consumer-nestjs move-bullmq   Move the jobs that wait in BullMQ to the application's queues
  consumer-nestjs COMMAND       Run a command of consumer, such as status, with the application's config

CONSUMER_NEST_MODULE names the built file of the root module. The default is dist/app.module.js.`;

/**
 * NestJS is loaded only where it is needed, because that takes most of a command's time.
 * @param {string[]} args
 * @returns {Promise<number | void>} the exit code
 */
async function main(args) {
  switch (args[0]) {
    case undefined:
    case "--help":
    case "-h":
      return console.log(usage);
    case "move-bullmq":
      if (args.length > 1) throw new Error(`move-bullmq takes no arguments\n${usage}`);
      return await require("./bullmq-move.cjs").moveAll(await loadRootModule());
    // The host calls the next two.
    case "app-config":
      return await require("./run.cjs").printConfig(await loadRootModule());
    case "work":
      return await require("./run.cjs").runWorker(await loadRootModule());
    default:
      return await runConsumer(args);
  }
}

async function loadRootModule() {
  const named = process.env.CONSUMER_NEST_MODULE;
  const paths = named ? [named] : ["dist/app.module.js", "dist/src/app.module.js"];
  const path = paths.find(existsSync);
  if (!path) throw new Error(`${paths[0]} does not exist: build the application, or set CONSUMER_NEST_MODULE to the file of its root module`);
  const loaded = await import(pathToFileURL(path).href);
  const exported = { ...loaded.default, ...loaded };
  const modules = new Set(Object.values(exported).filter((value) => typeof value === "function" && Reflect.hasMetadata("imports", value)));
  if (!exported.AppModule && modules.size !== 1) throw new Error(`${path} must export AppModule, or one module alone`);
  return exported.AppModule ?? [...modules][0];
}

/** @param {string[]} args */
async function runConsumer(args) {
  const source = JSON.stringify([process.execPath, ...process.execArgv, process.argv[1], "app-config"]);
  const child = spawn(findBinary(), [`--app-config=${source}`, ...args], { stdio: "inherit" });
  // A terminal sends its Ctrl-C to the child too.
  process.on("SIGINT", () => {});
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill("SIGHUP"));
  killWithThisProcess(child);
  const [code] = await once(child, "exit");
  return code ?? 1;
}

// The application's providers would keep the process alive.
main(process.argv.slice(2)).then(
  (code) => process.stdout.write("", () => process.exit(code ?? 0)),
  (error) => process.stderr.write(`consumer-nestjs: ${error.message}\n`, () => process.exit(1)),
);
