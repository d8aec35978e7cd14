// Finds the program consumer.
"use strict";
const { spawnSync } = require("node:child_process");
const { readFileSync, realpathSync, statSync } = require("node:fs");
const { basename, delimiter, join } = require("node:path");

const program = process.platform === "win32" ? "consumer.exe" : "consumer";
const platformPackage = `goconsumer-${process.platform}-${process.arch}`;
const release = /^consumer v?(\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.?\d+)?) /;
const stages = ["alpha", "beta", "rc", ""];

/** @returns {string} the path of the program in this platform's package, or else in PATH */
function findBinary() {
  const path = packaged() ?? inPath();
  if (!path) {
    const install = `install the package ${platformPackage} from a release's files, without --omit=optional`;
    throw new Error(`the program consumer is not in PATH: add it there, or ${install}`);
  }
  warnIfOlder(path);
  return path;
}

function packaged() {
  try {
    return require.resolve(`${platformPackage}/${program}`);
  } catch {
    return undefined;
  }
}

function inPath() {
  const directories = (process.env.PATH ?? "").split(delimiter).filter(Boolean);
  return directories.map((directory) => join(directory, program)).find(isProgram);
}

/**
 * Package managers put this library's launcher into PATH under the same name.
 * @param {string} path
 */
function isProgram(path) {
  try {
    const isLauncher = path.includes(join("node_modules", ".bin")) || basename(realpathSync(path)) === "consumer.cjs";
    return !isLauncher && statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * A newer program keeps all that this library needs. A build from source has no release number.
 * @param {string} path
 */
function warnIfOlder(path) {
  const own = JSON.parse(readFileSync(join(__dirname, "../package.json"), "utf8")).version;
  const found = spawnSync(path, ["version"], { encoding: "utf8" }).stdout?.match(release)?.[1];
  if (found && sortKey(found).localeCompare(sortKey(own), "en", { numeric: true }) < 0) {
    // emitWarning prints a tick later, by when the launcher has replaced this process.
    console.error(`warning: ${path} has version ${found}, but this library needs ${own} or later`);
  }
}

/**
 * Sorts 1.0.0-rc.1 before 1.0.0-rc.2, and both before 1.0.0.
 * @param {string} version
 */
function sortKey(version) {
  const numbers = version.match(/\d+/g) ?? [];
  const stage = version.replace(/[^a-z]/g, "");
  return [...numbers.slice(0, 3), stages.indexOf(stage), ...numbers.slice(3)].join(".");
}

exports.findBinary = findBinary;
