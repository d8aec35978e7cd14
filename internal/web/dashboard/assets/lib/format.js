// Formats numbers and times. An unknown value is shown as a dash, never as zero.

/** @typedef {number | null | undefined} Figure */

export const unknown = "–";

const full = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const small = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });
const exact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 6 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });

/** @param {Figure} n */
export const number = (n) => (n == null ? unknown : (n < 1 ? small : full).format(n));

/** @param {Figure} n */
export const compact = (n) => (n == null ? unknown : (n < 1 ? small : short).format(n));

/** @param {number} n */
export const bytes = (n) => (n < 2 ** 30 ? `${Math.round(n / 2 ** 20)} MiB` : `${number(n / 2 ** 30)} GiB`);

/** @type {(n: number, noun: string) => string} */
export const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {Figure} seconds */
export function duration(seconds) {
  if (seconds == null) return unknown;
  if (seconds > 0 && seconds < 0.0005) return "< 1 ms";
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  if (seconds < 120) return `${number(seconds)} s`;
  if (seconds < 600) return `${number(seconds / 60)} min`;
  if (seconds < 3600) return `${Math.round(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${number(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

/**
 * Formats the mark of an axis, which must not be rounded.
 * @param {number} n
 */
export const exactNumber = (n) => exact.format(n);

/**
 * Formats the mark of an axis in the largest unit that needs no rounding.
 * @param {number} seconds
 */
export function exactDuration(seconds) {
  const ms = Math.round(seconds * 1e6) / 1000;
  const [name, length] = Object.entries({ h: 3_600_000, min: 60_000, s: 1000 }).find(([, length]) => ms >= length && ms % (length / 10) === 0) ?? ["ms", 1];
  return `${exact.format(ms / length)} ${name}`;
}

/**
 * Formats a time since a job's creation, which envelopes record in whole seconds.
 * @param {Figure} seconds
 */
export const age = (seconds) => (seconds != null && seconds < 1 ? "< 1 s" : duration(seconds && Math.floor(seconds)));

/** @param {Date} time */
export function relative(time) {
  const seconds = Math.trunc((time.getTime() - Date.now()) / 1000);
  if (seconds === 0) return "now";
  return seconds > 0 ? `in ${duration(seconds)}` : `${duration(-seconds)} ago`;
}

/** @param {Date} time */
export const absolute = (time) => time.toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** @param {string | number} time RFC 3339 or Unix milliseconds */
export const clock = (time) => new Date(time).toLocaleTimeString("en-GB");

/** @param {string | number} time RFC 3339 or Unix milliseconds */
export const moment = (time) => new Date(time).toLocaleString("en-GB", { weekday: "short", hour: "2-digit", minute: "2-digit" });

/**
 * Adds the known figures. The sum is null when none is known.
 * @param {Figure[]} figures
 */
export function sum(figures) {
  const known = figures.filter((n) => n != null);
  return known.length ? known.reduce((a, b) => a + b) : null;
}

/**
 * The traceback of the first exception in a Python ExceptionGroup, or else the text itself.
 * @param {string} text
 */
function firstOfGroup(text) {
  const start = text.lastIndexOf("\n  +-+---------------- 1 ----------------\n");
  if (start < 0 || !text.endsWith("+------------------------------------")) return text;
  const first = text.slice(start).split(/\n *\+--/)[0].split(/\n *\+-\+.*/).at(-1) ?? "";
  return first.replace(/^ *\| ?/gm, "").trim();
}

/**
 * An error without its stack frames and its SQL statement, with the middle left out if it is long. It mirrors errtext.Summary.
 * @param {string} [error]
 */
export function errorSummary(error = "") {
  const cause = firstOfGroup(error.trim().replace(/^…\n/, ""))
    .replace(/^[\s\S]*\n {2}File ".*(?:\n .*)*\n/, "")
    .replace(/\s*(?:\n\[SQL: |\nLINE \d+: |\nDETAIL: +Failing row |\n\(Background on this error| \((?:Connection: [^()]*, )?SQL: )[\s\S]*/, "")
    .replace(/\n(?:\s+at |#\d+ |Stack trace:|[ #\dat]*…).*/g, "");
  const characters = [...cause];
  return characters.length > 100 ? [...characters.slice(0, 49), "…", ...characters.slice(-50)].join("") : cause;
}
