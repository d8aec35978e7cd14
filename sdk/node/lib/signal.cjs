// The requests that end the wait of a signal step.
"use strict";

/** @typedef {{result?: unknown, reject?: string, sender?: string}} SentSignal */

/**
 * @param {{result?: unknown, sender?: string}} options
 * @returns {SentSignal}
 */
function approval(options) {
  const { result, sender } = checked(options, ["result", "sender"]);
  return { result: result ?? undefined, sender: sender ?? undefined };
}

/**
 * @param {string} reason
 * @param {{sender?: string}} options
 * @returns {SentSignal}
 */
function rejection(reason, options) {
  if (!reason || typeof reason !== "string") throw new TypeError("a rejection needs a reason");
  return { reject: reason, sender: checked(options, ["sender"]).sender ?? undefined };
}

/**
 * An ignored option such as reject, or a result in place of the options, would let the step succeed.
 * @template {object} Options
 * @param {Options} options
 * @param {string[]} names
 */
function checked(options, names) {
  const isKnown = typeof options === "object" && options !== null && Object.keys(options).every((name) => names.includes(name));
  if (!isKnown) throw new TypeError(`the options must be an object with nothing but ${names.join(" and ")}`);
  return options;
}

exports.approval = approval;
exports.rejection = rejection;
