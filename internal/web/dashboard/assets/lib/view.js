// Preact with tagged templates. An interpolated value is always text, never markup, and it cannot
// reorder the text around it.
import htm from "../third_party/htm.min.js";
import { h } from "../third_party/preact.min.js";

export { render } from "../third_party/preact.min.js";
export { useEffect, useLayoutEffect, useMemo, useRef, useState } from "../third_party/hooks.min.js";

/** @typedef {import("../third_party/preact.min.js").ComponentChildren} Children */

const rtlLetter = String.raw`[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]`;
// A passage in a right-to-left script, with the numbers and punctuation inside it.
const rtlPassage = new RegExp(String.raw`(${rtlLetter}(?:[^A-Za-z"\n]{0,500}${rtlLetter})?)`, "u");
// The content of these elements can only be text.
const textOnly = new Set(["option", "textarea", "text", "title"]);

/**
 * Writes the characters that change the direction of text as escapes, as the command line does. An
 * element around the value would not do, because the server's messages have users' text in their middle.
 * @param {string} text
 */
export const withVisibleControls = (text) =>
  text.replace(/\p{Bidi_Control}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * Keeps the texts in a child from reordering their neighbours.
 * @param {any} child
 * @param {boolean} allowsElements
 * @returns {any}
 */
function isolate(child, allowsElements) {
  if (Array.isArray(child)) return child.map((item) => isolate(item, allowsElements));
  if (typeof child !== "string") return child;
  const text = withVisibleControls(child);
  const parts = text.split(rtlPassage);
  if (!allowsElements || parts.length === 1) return text;
  return parts.map((part, i) => (i % 2 ? h("bdi", null, part) : part));
}

/** @type {(type: any, props: any, ...children: any[]) => any} */
function element(type, props, ...children) {
  if (typeof type !== "string") return h(type, props, ...children);
  const shown = typeof props?.title === "string" ? { ...props, title: withVisibleControls(props.title) } : props;
  return h(type, shown, ...isolate(children, !textOnly.has(type)));
}

const template = htm.bind(element);

/** @type {(strings: TemplateStringsArray, ...values: any[]) => import("../third_party/preact.min.js").VNode<any> | import("../third_party/preact.min.js").VNode<any>[]} */
export const html = (strings, ...values) => isolate(template(strings, ...values), true);

/**
 * Makes a submit handler that passes the form's fields to a function. It trims the one-line fields first, so that a
 * required one cannot be only spaces.
 * @param {(fields: Record<string, string>) => unknown} use
 * @returns {(event: Event) => void}
 */
export function withFields(use) {
  return (event) => {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.currentTarget);
    for (const input of form.querySelectorAll("input")) {
      if (input.value !== input.value.trim()) input.value = input.value.trim();
    }
    if (form.reportValidity()) use(Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)])));
  };
}
