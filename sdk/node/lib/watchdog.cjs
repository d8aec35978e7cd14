// Ends a launcher's child when the launcher is killed.
"use strict";
const { spawn } = require("node:child_process");

/**
 * SIGKILL cannot be passed on, and Node has no parent-death signal. So a shell waits for the end of a pipe from this process.
 * Call this before you add a listener that exits with the child.
 * @param {import("node:child_process").ChildProcess} child
 */
function killWithThisProcess(child) {
  // On Windows, Node ends its children itself.
  if (process.platform === "win32" || child.pid === undefined) return;
  const script = `read -r line; kill -KILL ${child.pid}`;
  const watchdog = spawn("/bin/sh", ["-c", script], { detached: true, stdio: ["pipe", "ignore", "ignore"] });
  // An image may have no shell, and the program must run there too.
  watchdog.on("error", () => {});
  child.on("exit", () => watchdog.kill("SIGKILL"));
}

exports.killWithThisProcess = killWithThisProcess;
