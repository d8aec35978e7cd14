export { Emitter };
import { EventEmitter } from "node:events";
/** An emitter whose listeners cannot fail the operation or the job that emits. */
declare class Emitter extends EventEmitter {
    #private;
    /**
     * Errors of listeners become error events, which are printed if nothing listens to them.
     * @override
     * @param {string | symbol} event
     * @param {any[]} values
     */
    emit(event: string | symbol, ...values: any[]): boolean;
    /**
     * Waits for the asynchronous listeners that have been called.
     * @protected
     */
    protected awaitListeners(): Promise<void>;
}
