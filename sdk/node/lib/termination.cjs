// A service manager may send SIGTERM to the host and its workers together. The application's
// listeners would then close its connections under the running jobs.
"use strict";

/**
 * Keeps SIGTERM from the application's listeners. If it has none, the signal ends the process as usual.
 * @param {() => void} onSignal
 * @returns {() => void} restores the listeners, and calls them if the signal has come
 */
function holdTermination(onSignal) {
  const listeners = /** @type {(() => void)[]} */ (process.rawListeners("SIGTERM"));
  if (listeners.length === 0) return () => {};
  let received = false;
  const hold = () => {
    received = true;
    onSignal();
  };
  process.on("SIGTERM", hold); // first, so that the signal always has a listener
  for (const listener of listeners) process.off("SIGTERM", listener);
  return () => {
    for (const listener of listeners) process.on("SIGTERM", listener);
    process.off("SIGTERM", hold);
    if (received) process.emit("SIGTERM", "SIGTERM");
  };
}

exports.holdTermination = holdTermination;
