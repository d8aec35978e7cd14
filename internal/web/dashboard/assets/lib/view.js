// Preact with tagged templates. An interpolated value is always text, never markup.
import htm from "../third_party/htm.min.js";
import { h } from "../third_party/preact.min.js";

export { render } from "../third_party/preact.min.js";
export { useEffect, useLayoutEffect, useMemo, useRef, useState } from "../third_party/hooks.min.js";

/** @typedef {import("../third_party/preact.min.js").ComponentChildren} Children */

export const html = htm.bind(h);

/**
 * Makes a submit handler that passes the form's fields to a function.
 * @param {(fields: Record<string, string>) => unknown} use
 * @returns {(event: Event) => void}
 */
export function withFields(use) {
  return (event) => {
    event.preventDefault();
    const data = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
    use(Object.fromEntries([...data].map(([name, value]) => [name, String(value)])));
  };
}
