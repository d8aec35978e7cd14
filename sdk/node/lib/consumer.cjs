#!/usr/bin/env node
// Runs the program consumer, as in `npx consumer status`.
"use strict";
const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const { findBinary } = require("./binary.cjs");
const { killWithThisProcess } = require("./watchdog.cjs");

/** @param {string} path */
function launch(path) {
  const isWindows = process.platform === "win32";
  // Node has execve since 22.15.
  if (!isWindows) process.execve?.(path, [path, ...process.argv.slice(2)], process.env);
  // In this process group the program would get a Ctrl-C twice, which is a forced stop.
  const child = spawn(path, process.argv.slice(2), { stdio: "inherit", detached: !isWindows });
  for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM", "SIGQUIT", "SIGHUP"])) {
    process.on(signal, () => {
      if (!isWindows) child.kill(signal);
    });
  }
  killWithThisProcess(child);
  child.on("error", fail);
  child.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
}

/** @param {any} error */
function fail(error) {
  console.error(error.message);
  process.exit(127);
}

try {
  launch(findBinary());
} catch (error) {
  fail(error);
}
