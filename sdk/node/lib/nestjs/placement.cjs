// Decides which process runs an application's processors.
"use strict";
const { readdirSync, readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { logger } = require("./log.cjs");

/** Reports whether a host has started this process. It holds until the worker runs, which removes the variable. */
function isResident() {
  return "CONSUMER_PROTOCOL" in process.env || "CONSUMER_PIPES" in process.env;
}

/**
 * A project with a worker entry has its own host. A second one in its web server would
 * raise the concurrency, compete for the admin address, and might lack the consumer.yaml.
 */
function startsOwnHost() {
  if (isResident()) return false;
  const choice = process.env.CONSUMER_PROCESSORS;
  if (choice === "on" || choice === "off") return choice === "on";
  if (choice) throw new Error(`CONSUMER_PROCESSORS must be on or off, not ${choice}`);
  const directories = [dirname(process.argv[1] ?? "."), "src", "dist"];
  const entry = directories.map(workerEntryIn).find(Boolean);
  if (entry) logger.log(`The processors are left to ${entry}. To run them here, delete it or set CONSUMER_PROCESSORS=on.`);
  return !entry;
}

/** @param {string} directory may be missing or unreadable */
function workerEntryIn(directory) {
  try {
    const names = readdirSync(directory).filter((name) => /worker.*\.[cm]?[jt]s$/i.test(name));
    return names.map((name) => join(directory, name)).find(usesRunWorker);
  } catch {
    return undefined;
  }
}

/** @param {string} path */
function usesRunWorker(path) {
  const source = readFileSync(path, "utf8");
  return source.includes("goconsumer/nestjs") && /\brunWorker\b/.test(source);
}

exports.isResident = isResident;
exports.startsOwnHost = startsOwnHost;
