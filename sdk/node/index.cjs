"use strict";
const { Client } = require("./lib/client.cjs");
const { ApiError, BatchError, CheckpointError, JobFailed, ResultNotStored, WaitTimeout, WorkflowFailed } = require("./lib/errors.cjs");
const { FakeClient } = require("./lib/fake-client.cjs");
const { currentJob, Job } = require("./lib/job.cjs");
const { Outbox } = require("./lib/outbox.cjs");
const { Defer, Discard, Fail, Hold, Outcome, Retry, Split, Yielded } = require("./lib/outcome.cjs");
const { PostgresQueue } = require("./lib/postgres-queue.cjs");
const { RedisQueue } = require("./lib/redis-queue.cjs");
const { Worker } = require("./lib/worker.cjs");
const { batch, chain, Steps } = require("./lib/workflow.cjs");

/** @typedef {import("./lib/client.cjs").JobRecord} JobRecord */
/** @typedef {import("./lib/client.cjs").JobRef} JobRef */
/** @typedef {import("./lib/client.cjs").NewJob} NewJob */
/** @typedef {import("./lib/client.cjs").NewTime} NewTime */
/** @typedef {import("./lib/client.cjs").Publisher} Publisher */
/** @typedef {import("./lib/client.cjs").Schedule} Schedule */
/** @typedef {import("./lib/client.cjs").ScheduleStatus} ScheduleStatus */
/** @typedef {import("./lib/client.cjs").SignalReceipt} SignalReceipt */
/** @typedef {import("./lib/client.cjs").StepState} StepState */
/** @typedef {import("./lib/client.cjs").StepStatus} StepStatus */
/** @typedef {import("./lib/client.cjs").WorkflowStatus} WorkflowStatus */
/** @typedef {import("./lib/errors.cjs").EndedBy} EndedBy */
/** @typedef {import("./lib/job.cjs").NeededStep} NeededStep */
/** @typedef {import("./lib/worker.cjs").ErrorHook} ErrorHook */
/** @typedef {import("./lib/worker.cjs").JobOutcome} JobOutcome */
/** @typedef {import("./lib/worker.cjs").Middleware} Middleware */
/** @typedef {import("./lib/worker.cjs").TestJob} TestJob */
/** @typedef {import("./lib/workflow.cjs").Part} Part */
/** @typedef {import("./lib/workflow.cjs").SignalStep} SignalStep */
/** @typedef {import("./lib/workflow.cjs").Step} Step */
/** @typedef {import("./lib/workflow.cjs").When} When */

exports.ApiError = ApiError;
exports.BatchError = BatchError;
exports.batch = batch;
exports.CheckpointError = CheckpointError;
exports.Client = Client;
exports.chain = chain;
exports.currentJob = currentJob;
exports.Defer = Defer;
exports.Discard = Discard;
exports.Fail = Fail;
exports.Hold = Hold;
exports.FakeClient = FakeClient;
exports.Job = Job;
exports.JobFailed = JobFailed;
exports.Outbox = Outbox;
exports.Outcome = Outcome;
exports.PostgresQueue = PostgresQueue;
exports.RedisQueue = RedisQueue;
exports.ResultNotStored = ResultNotStored;
exports.Retry = Retry;
exports.Split = Split;
exports.Steps = Steps;
exports.WaitTimeout = WaitTimeout;
exports.Worker = Worker;
exports.WorkflowFailed = WorkflowFailed;
exports.Yielded = Yielded;
