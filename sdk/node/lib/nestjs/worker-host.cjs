// The types of this file are written in worker-host.d.cts, because JSDoc cannot declare an abstract method.
"use strict";

const workers = new WeakMap();

class WorkerHost {
  get worker() {
    const worker = workers.get(this) ?? workers.get(this.constructor);
    if (!worker) throw new Error(`${this.constructor.name} has no worker yet: use it from onApplicationBootstrap on`);
    return worker;
  }
}

exports.WorkerHost = WorkerHost;
exports.workers = workers;
