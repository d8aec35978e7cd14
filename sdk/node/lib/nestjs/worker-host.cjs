// The types of this file are written in worker-host.d.cts, because JSDoc cannot declare an abstract method.
"use strict";

// Instrumentation such as @nestjs/observe wraps a provider in a Proxy, which has the same properties but another identity.
const workerKey = Symbol("worker");

class WorkerHost {
  get worker() {
    const worker = Reflect.get(this, workerKey);
    if (!worker) throw new Error(`${this.constructor.name} has no worker yet: use it from onApplicationBootstrap on`);
    return worker;
  }
}

function setWorker(processor, worker) {
  Object.defineProperty(processor, workerKey, { value: worker, configurable: true });
}

exports.setWorker = setWorker;
exports.WorkerHost = WorkerHost;
