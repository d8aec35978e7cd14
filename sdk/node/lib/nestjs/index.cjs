// The entry point goconsumer/nestjs. It stands in for the packages @nestjs/bullmq and bullmq.
"use strict";
const { BullModule } = require("./bull-module.cjs");
const { getQueueToken, InjectQueue, JOB_REF, JobHandler, OnWorkerEvent, Processor } = require("./decorators.cjs");
const { DelayedError, UnrecoverableError } = require("./errors.cjs");
const { Job } = require("./job.cjs");
const { JobsModule } = require("./jobs-module.cjs");
const { Queue } = require("./queue.cjs");
const { runWorker } = require("./run.cjs");
const { refuseMembers, unsupportedExports } = require("./unsupported.cjs");
const { WorkerHost } = require("./worker-host.cjs");

/** @typedef {import("./options.cjs").BackoffOptions} BackoffOptions */
/** @typedef {import("./options.cjs").JobsOptions} BulkJobOptions */
/** @typedef {import("./options.cjs").QueueOptions} BullRootModuleOptions */
/** @typedef {import("./connection.cjs").ConnectionOptions} ConnectionOptions */
/** @typedef {import("./options.cjs").DefaultJobOptions} DefaultJobOptions */
/** @typedef {import("./job.cjs").JobProgress} JobProgress */
/** @typedef {import("./options.cjs").JobsOptions} JobsOptions */
/** @typedef {import("./job.cjs").JobState} JobState */
/** @typedef {import("./queue.cjs").JobType} JobType */
/** @typedef {import("./options.cjs").KeepJobs} KeepJobs */
/** @typedef {import("./options.cjs").QueueOptions} QueueOptions */
/** @typedef {import("./bull-module.cjs").RegisterQueueOptions} RegisterQueueOptions */
/** @typedef {import("./bull-module.cjs").RegisterQueueOptionsFactory} RegisterQueueOptionsFactory */
/** @typedef {import("./bull-module.cjs").SharedBullConfigurationFactory} SharedBullConfigurationFactory */
/** @typedef {import("./options.cjs").WorkerOptions} WorkerOptions */

exports.BullModule = BullModule;
exports.DelayedError = DelayedError;
exports.getQueueToken = getQueueToken;
exports.InjectQueue = InjectQueue;
exports.JOB_REF = JOB_REF;
exports.Job = Job;
exports.JobHandler = JobHandler;
exports.JobsModule = JobsModule;
exports.OnWorkerEvent = OnWorkerEvent;
exports.Processor = Processor;
exports.Queue = Queue;
exports.runWorker = runWorker;
exports.UnrecoverableError = UnrecoverableError;
exports.WorkerHost = WorkerHost;

refuseMembers(module.exports, "", unsupportedExports);
