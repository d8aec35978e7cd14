// Follows a job through the asynchronous code that its handler starts.
"use strict";
const { AsyncLocalStorage } = require("node:async_hooks");

/** @import { Call } from "./call.cjs" */
/** @import { Job } from "./job.cjs" */

/**
 * Inside a bulk handler there is a call, but no job.
 * @type {AsyncLocalStorage<{call: Call, job?: Job}>}
 */
const context = new AsyncLocalStorage();

exports.context = context;
