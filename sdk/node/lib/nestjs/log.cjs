// The module's messages and those of its host go to the application's logger.
"use strict";
const { Logger } = require("@nestjs/common");

/** @typedef {Record<string, unknown>} HostRecord */

const logger = new Logger("Consumer");

/**
 * @param {string} line
 * @returns {HostRecord | undefined}
 */
function parseHostRecord(line) {
  try {
    return line.startsWith("{") ? JSON.parse(line) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Passes on only warnings and errors, because NestJS prints every level by default.
 * @param {HostRecord} record
 */
function logHostRecord({ time, level, msg, ...attributes }) {
  // This is normal until the host has connected to the application.
  if (String(attributes.reason).endsWith("no worker has started yet")) return;
  if (level === "WARN") logger.warn(`${msg} ${JSON.stringify(attributes)}`);
  if (level === "ERROR") logger.error(`${msg} ${JSON.stringify(attributes)}`);
}

exports.logger = logger;
exports.logHostRecord = logHostRecord;
exports.parseHostRecord = parseHostRecord;
