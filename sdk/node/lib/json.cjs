// JSON that keeps large integers and the order of members exact. Keys whose order would change pass
// through the built-in parser and encoder with a random prefix.
"use strict";
const { randomUUID } = require("node:crypto");
const { types } = require("node:util");

const keyPrefix = `${randomUUID()}:`;
const stringOrKey = /"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?/g;

/**
 * The keys of parsed objects in the order of their text. An object itself lists keys such as "10" first, sorted.
 * @type {WeakMap<object, string[]>}
 */
const keyOrders = new WeakMap();

/**
 * Parses JSON. Integers outside the safe range of a number become BigInts.
 * @param {string} text
 * @param {{keepOrder?: boolean}} [options] keepOrder makes entriesOf follow the text
 * @returns {any}
 */
function parse(text, { keepOrder = false } = {}) {
  const hasNumericKeys = keepOrder && /"\d+"\s*:/.test(text);
  if (!hasNumericKeys && !/\d{16}/.test(text)) return JSON.parse(text);
  const marked = hasNumericKeys ? text.replace(stringOrKey, (token, colon) => (colon && /^"\d+"/.test(token) ? `"${keyPrefix}${token.slice(1)}` : token)) : text;
  return JSON.parse(marked, (_, value, { source = "" }) => {
    if (!Number.isSafeInteger(value) && /^-?\d+$/.test(source)) return BigInt(source);
    return hasNumericKeys && typeof value === "object" && value !== null && !Array.isArray(value) ? restoreKeys(value) : value;
  });
}

/** @param {object} marked */
function restoreKeys(marked) {
  const entries = Object.entries(marked).map(([key, value]) => [key.replace(keyPrefix, ""), value]);
  const restored = Object.fromEntries(entries);
  keyOrders.set(restored, entries.map(([key]) => key));
  return restored;
}

/**
 * Is Object.entries, in the order of the text that parse has read.
 * @template Value
 * @param {Record<string, Value>} object
 * @returns {[string, Value][]}
 */
function entriesOf(object) {
  return keyOrders.get(object)?.map((key) => [key, object[key]]) ?? Object.entries(object);
}

/**
 * Encodes JSON, with BigInts as numbers, Maps as objects, and Sets and iterators as arrays.
 * @param {unknown} root
 * @param {{lenient?: boolean}} [options] lenient writes null for NaN and Infinity, which otherwise throw
 * @returns {string}
 */
function stringify(root, { lenient = false } = {}) {
  let marked = false;
  const text = JSON.stringify(root, (_, value) => {
    if (typeof value === "number" && !lenient && !Number.isFinite(value)) throw new TypeError(`${value} cannot be encoded as JSON`);
    if (typeof value === "bigint") return JSON.rawJSON(String(value));
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    if (!types.isMap(value)) return convert(value);
    marked = true;
    return Object.fromEntries(Array.from(value, ([key, member]) => [keyPrefix + keyOf(key), member]));
  });
  return marked ? text.replaceAll(keyPrefix, "") : text;
}

/** @param {unknown} key */
function keyOf(key) {
  const text = String(key);
  if (typeof key === "object" && text === "[object Object]") throw new TypeError("a Map with objects as keys cannot be encoded as JSON");
  return text;
}

/**
 * Replaces the objects that JSON.stringify would write as {}.
 * @param {any} value
 */
function convert(value) {
  if (types.isSet(value) || (typeof value.next === "function" && Symbol.iterator in value)) return [...value];
  if (types.isPromise(value) || Symbol.asyncIterator in value) throw new TypeError("a promise or stream cannot be encoded as JSON: await it first");
  return value;
}

exports.entriesOf = entriesOf;
exports.parse = parse;
exports.stringify = stringify;
