export { FakeClient };
import { Client, finishedStates, resultOf, timeChange } from "./client.cjs";
import type { NewJob } from "./client.cjs";
import type { Worker } from "./worker.cjs";
export type RecordedSignal = {
    result?: any;
    reject?: string;
    sender?: string;
};
/** A Client for unit tests. It keeps jobs, workflows and schedules in memory, and contacts no host. */
declare class FakeClient extends Client {
    #private;
    /**
     * The jobs with their ids, and with the payload as a handler would get it.
     * @type {(NewJob & {id: string, payload: any})[]}
     */
    published: (NewJob & {
        id: string;
        payload: any;
    })[];
    /**
     * The steps of each workflow by its id. They do not run.
     * @type {Map<string, Map<string, any>>}
     */
    workflows: Map<string, Map<string, any>>;
    /**
     * The signals and rejections, by workflow id and step.
     * @type {Map<string, Map<string, RecordedSignal>>}
     */
    signals: Map<string, Map<string, RecordedSignal>>;
    /**
     * Set it to make every publish and signal fail.
     * @type {Error | undefined}
     */
    error: Error | undefined;
    /** @param {Worker} [worker] with one, wait runs one attempt at an unfinished job */
    constructor(worker?: Worker);
}
