// Finds the program consumer.
"use strict";

/** @returns {string} what to pass to spawn */
function findBinary() {
  return "consumer";
}

exports.findBinary = findBinary;
