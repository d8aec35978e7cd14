// A service manager may send its stop signal to the host and its workers together. The application's
// listeners would then close its connections under the running jobs.
"use strict";

/** @type {NodeJS.Signals[]} */
const STOP_SIGNALS = ["SIGTERM", "SIGQUIT"];

/**
 * Keeps a signal from the application's listeners. If it has none, the signal ends the process as usual.
 * @param {NodeJS.Signals} signal
 * @param {() => void} onSignal
 * @returns {() => void} restores the listeners, and calls them if the signal has come
 */
function holdSignal(signal, onSignal) {
  const listeners = /** @type {(() => void)[]} */ (process.rawListeners(signal));
  if (listeners.length === 0) return () => {};
  let received = false;
  const hold = () => {
    received = true;
    onSignal();
  };
  process.on(signal, hold); // first, so that the signal always has a listener
  for (const listener of listeners) process.off(signal, listener);
  return () => {
    for (const listener of listeners) process.on(signal, listener);
    process.off(signal, hold);
    if (received) process.emit(signal, signal);
  };
}

/**
 * Holds each stop signal.
 * @param {(signal: string) => void} onSignal
 * @returns {() => void} releases them
 */
function holdTermination(onSignal) {
  const releases = STOP_SIGNALS.map((signal) => holdSignal(signal, () => onSignal(signal)));
  return () => {
    for (const release of releases) release();
  };
}

exports.STOP_SIGNALS = STOP_SIGNALS;
exports.holdTermination = holdTermination;
