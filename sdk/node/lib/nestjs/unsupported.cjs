// The parts of BullMQ that this module lacks, with their replacements. The types leave them out, so
// TypeScript reports them before the application starts.
"use strict";

/** @typedef {[advice: string, names: string[]][]} Replacements */

const schedules = "use a @Cron method that adds the job, or schedules in consumer.yaml";
const flows = "submit a workflow with the Client of goconsumer";
const events = "use @OnWorkerEvent in the processor, or poll queue.getJob(id)";
const metrics = "use the host's metrics and dashboard";
const leases = "remove it, because the host holds and renews the jobs' leases";
const limits = "set limiter and concurrency in @Processor, or rate_limit and concurrency_limit in consumer.yaml";
const outcomes = "return from process(), or throw";

/** @type {Replacements} */
const unsupportedExports = [
  [flows, ["FlowProducer", "InjectFlowProducer", "WaitingChildrenError"]],
  [events, ["OnQueueEvent", "QueueEvents", "QueueEventsHost", "QueueEventsListener"]],
  ["write a class with @Processor", ["Worker"]],
  ["call job.moveToDelayed and throw DelayedError", ["RateLimitError", "WaitingError"]],
];

/** @type {Replacements} */
const unsupportedOptions = [
  [schedules, ["repeat", "repeatJobKey"]],
  [flows, ["parent", "failParentOnFailure", "continueParentOnFailure", "ignoreDependencyOnFailure", "removeDependencyOnFailure"]],
  ["use deduplication", ["debounce"]],
  ["remove the job and add it again with its jobId", ["extend", "replace", "keepLastIfActive"]],
  ["write a class with @Processor", ["processors", "useWorkerThreads", "workerForkOptions", "workerThreadsOptions"]],
  ["remove it, and set CONSUMER_PROCESSORS=off where no processor should run", ["autorun", "extraOptions"]],
  [metrics, ["metrics", "streams", "telemetry"]],
  [leases, ["lockRenewTime", "skipLockRenewal", "skipStalledCheck"]],
  ["use attempts and maxStalledCount", ["maxStartedAttempts"]],
];

/** @type {Replacements} */
const unsupportedInModule = [[flows, ["registerFlowProducer", "registerFlowProducerAsync"]]];

/** @type {Replacements} */
const unsupportedInQueue = [
  [schedules, ["upsertJobScheduler", "removeJobScheduler", "getJobScheduler", "getJobSchedulers", "getJobSchedulersCount"]],
  [schedules, ["getRepeatableJobs", "removeRepeatable", "removeRepeatableByKey"]],
  [limits, ["rateLimit", "getRateLimitTtl", "setGlobalConcurrency", "getGlobalConcurrency", "setGlobalRateLimit", "getGlobalRateLimit"]],
  [metrics, ["getMetrics", "exportPrometheusMetrics", "getWorkers", "getWorkersCount", "getCountsPerPriority", "trimEvents"]],
  [flows, ["getDependencies", "getWaitingChildren", "getWaitingChildrenCount"]],
  ["use drain and clean", ["obliterate"]],
  ["call retry on each job of getFailed, or run consumer dlq replay", ["retryJobs"]],
  ["call promote on each job of getDelayed", ["promoteJobs"]],
  ["use the methods of the job from getJob", ["addJobLog", "updateJobProgress"]],
  ["remove the job, or give the deduplication a ttl", ["getDeduplicationJobId", "removeDeduplicationKey"]],
];

/** @type {Replacements} */
const unsupportedInJob = [
  [events, ["waitUntilFinished"]],
  [flows, ["getChildrenValues", "getDependencies", "getDependenciesCount", "moveToWaitingChildren"]],
  [outcomes, ["moveToCompleted", "moveToFailed", "moveToWait"]],
  [leases, ["extendLock"]],
  ["remove the job and add it again", ["changePriority"]],
  ["set keepLogs", ["clearLogs"]],
];

/** @type {Replacements} */
const unsupportedInWorker = [
  ["use pause and resume of the queue", ["pause", "resume", "run"]],
  [limits, ["rateLimit"]],
  [outcomes, ["getNextJob"]],
  ["run consumer jobs cancel", ["cancelJob", "cancelAllJobs"]],
];

/**
 * Adds functions that throw an error with the replacement.
 * @param {object} target
 * @param {string} owner precedes each name in the error
 * @param {Replacements} replacements
 */
function refuseMembers(target, owner, replacements) {
  for (const [advice, names] of replacements) {
    for (const name of names) {
      const refuse = function refuse() {
        throw new Error(`goconsumer/nestjs does not support ${owner}${name}: ${advice}`);
      };
      Object.defineProperty(target, name, { value: refuse, writable: true, configurable: true });
    }
  }
}

/**
 * Throws a TypeError for an option that is set but not supported.
 * @param {object} options
 * @param {string[]} supported
 * @param {string} owner is named in the error
 */
function refuseOtherOptions(options, supported, owner) {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || supported.includes(name)) continue;
    const replacement = unsupportedOptions.find(([, names]) => names.includes(name));
    const advice = replacement?.[0] ?? `the options are ${supported.join(", ")}`;
    throw new TypeError(`${owner}: goconsumer/nestjs does not support the option ${name}: ${advice}`);
  }
}

exports.refuseMembers = refuseMembers;
exports.refuseOtherOptions = refuseOtherOptions;
exports.unsupportedExports = unsupportedExports;
exports.unsupportedInJob = unsupportedInJob;
exports.unsupportedInModule = unsupportedInModule;
exports.unsupportedInQueue = unsupportedInQueue;
exports.unsupportedInWorker = unsupportedInWorker;
