// Users' JSON stays text. Parsing and serialising it would change numbers such as 10.0, and the order of keys.

// A string, a punctuation mark, or a number or keyword.
const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g;

/** The members of replies that hold users' data. */
const userData = new Set(["payload", "meta", "result", "checkpoint", "origin", "data", "job"]);

// Indentation grows with the square of the depth, so deeper values stay on one line.
const maxIndentedDepth = 32;

/** @param {string} text a token */
const opens = (text) => text === "{" || text === "[";

/** @param {string} text a token */
const closes = (text) => text === "}" || text === "]";

/** One JSON value, as it was written. */
export class JsonText {
  /** @param {string} text valid JSON */
  constructor(text) {
    this.text = text;
  }

  toString() {
    return this.text;
  }

  /** @returns {Record<string, JsonText | undefined>} the members of an object */
  members() {
    return parse(this.text, () => true) ?? {};
  }

  /** @returns {string | undefined} the value of a string */
  string() {
    return this.text.startsWith('"') ? JSON.parse(this.text) : undefined;
  }

  /** Returns the same value with characters in the place of escapes such as \u00e9, which many encoders write. */
  decoded() {
    return new JsonText(this.text.replace(token, (text) => (text.includes("\\u") ? JSON.stringify(JSON.parse(text)) : text)));
  }

  /** Returns the same tokens with one value on each line. */
  indented() {
    const tokens = this.text.match(token) ?? [];
    let depth = 0;
    const lineBreak = () => (depth > maxIndentedDepth ? "" : `\n${"  ".repeat(depth)}`);
    return tokens.map((text, i) => {
      const before = tokens[i - 1] ?? "";
      if (closes(text)) depth--;
      const startsLine = before === "," || opens(before) !== closes(text);
      const space = startsLine ? lineBreak() : before === ":" ? " " : "";
      if (opens(text)) depth++;
      return space + text;
    }).join("");
  }
}

/**
 * Parses JSON. The members that isText selects become JsonText.
 * @param {string} text
 * @param {(name: string) => boolean} isText
 */
function parse(text, isText) {
  /** @type {JsonText[]} */
  const values = [];
  let [rest, copied, start, depth, last, beforeLast] = ["", 0, -1, 0, "", ""];
  // Each such value is replaced with its index in values.
  for (const { 0: current, index } of text.matchAll(token)) {
    if (start < 0 && last === ":" && isText(JSON.parse(beforeLast))) start = index;
    [beforeLast, last] = [last, current];
    if (start < 0) continue;
    depth += Number(opens(current)) - Number(closes(current));
    if (depth > 0) continue;
    rest += text.slice(copied, start) + values.length;
    copied = index + current.length;
    values.push(new JsonText(text.slice(start, copied)));
    start = -1;
  }
  return JSON.parse(rest + text.slice(copied), function (name, value) {
    return typeof value === "number" && !Array.isArray(this) && isText(name) ? values[value] : value;
  });
}

/** @param {string} text of a reply */
export const parseReply = (text) => parse(text, (name) => userData.has(name));

/**
 * Serialises the body of a request. A member that is a JsonText is copied.
 * @param {object} body
 */
export function requestText(body) {
  const members = Object.entries(body).filter(([, value]) => value !== undefined);
  return `{${members.map(([name, value]) => `${JSON.stringify(name)}:${value instanceof JsonText ? value.text : JSON.stringify(value)}`).join(",")}}`;
}
