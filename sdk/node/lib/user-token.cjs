// Finds the token that a host makes for its OS user if none is configured.
"use strict";
const { readFileSync } = require("node:fs");
const { isIPv4 } = require("node:net");
const { homedir } = require("node:os");
const { isAbsolute, join } = require("node:path");

// The check of the form keeps a client from sending the content of some other file.
const form = /^[A-Z2-7]{26,64}$/;

/** @param {string} host */
const isLoopback = (host) => host === "localhost" || host === "[::1]" || (isIPv4(host) && host.startsWith("127."));

/**
 * Returns the token, or "" if there is none or the URL may be another machine's.
 * It is read for each request, because the host may start after the application.
 * @param {string} url
 */
function userToken(url) {
  try {
    if (!isLoopback(new URL(url).hostname)) return "";
    const chosen = process.env.XDG_STATE_HOME ?? "";
    const state = isAbsolute(chosen) ? chosen : join(homedir(), ".local", "state");
    const token = readFileSync(join(state, "consumer", "token"), "utf8").trim();
    return form.test(token) ? token : "";
  } catch {
    return ""; // the host's refusal says what to do
  }
}

exports.userToken = userToken;
