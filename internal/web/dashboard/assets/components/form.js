// A form in a dialog. It is outside the page, so live updates leave its fields alone.
import { parseJSON } from "../lib/api.js";
import { jsonText } from "../lib/format.js";
import { refresh } from "../lib/live.js";
import { Store } from "../lib/store.js";
import { html, useLayoutEffect, useRef, useState, withFields } from "../lib/view.js";
import { Dialog, notify } from "./actions.js";
import { Alert } from "./display.js";

/** @import { Children } from "../lib/view.js" */

/**
 * @typedef {object} FormSpec
 * @property {string} title
 * @property {string} label of the submit button
 * @property {Children} fields
 * @property {(fields: Record<string, string>) => Promise<string | undefined>} submit returns a message. An error keeps the form open.
 */

const opened = new Store(/** @type {FormSpec | null} */ (null));

/** @param {FormSpec} spec */
export const openForm = (spec) => opened.set(spec);

/** @param {{spec: FormSpec}} props */
function Form({ spec }) {
  const [{ busy, error }, setStatus] = useState({ busy: false, error: "" });
  const form = useRef(/** @type {HTMLFormElement | null} */ (null));
  // This runs before the dialog opens, which would otherwise focus its button to close.
  useLayoutEffect(() => {
    const field = form.current?.querySelector("[autofocus]") ?? form.current?.querySelector("input, select, textarea");
    field?.toggleAttribute("autofocus", true);
  }, []);
  const submit = withFields(async (fields) => {
    if (busy) return;
    setStatus({ busy: true, error: "" });
    try {
      const text = await spec.submit(fields);
      form.current?.closest("dialog")?.close();
      if (text) notify(text);
    } catch (cause) {
      setStatus({ busy: false, error: /** @type {Error} */ (cause).message });
    }
    refresh();
  });
  return html`<form class="form" ref=${form} onSubmit=${submit}>
    ${spec.fields}
    ${error && html`<${Alert} title="Could not ${spec.label.toLowerCase()}.">${error}<//>`}
    <div class="row end"><button class="primary" aria-disabled=${busy}>${spec.label}</button></div>
  </form>`;
}

/** Shows the open form. */
export function FormDialog() {
  const spec = opened.use();
  return spec && html`<${Dialog} title=${spec.title} onClose=${() => opened.set(null)}><${Form} spec=${spec} /><//>`;
}

/** @param {{name: string, label: string, options: string[], selected?: string}} props */
export function SelectField({ name, label, options, selected }) {
  return html`<label>${label}<select name=${name}>
    ${options.map((option) => html`<option value=${option} defaultSelected=${option === selected}>${option}</option>`)}
  </select></label>`;
}

/** @param {{name: string, label: string, value?: unknown, rows?: number}} props */
export function JsonField({ name, label, value, rows = 6 }) {
  return html`<label>${label}<textarea name=${name} rows=${rows} placeholder="{}" spellcheck=${false} defaultValue=${jsonText(value)} /></label>`;
}

/**
 * Parses the text of a JsonField. An empty one is {}.
 * @param {string} text
 * @param {string} name
 */
export function parseField(text, name) {
  try {
    return parseJSON(text.trim() || "{}");
  } catch (cause) {
    throw new Error(`The ${name} is not JSON: ${/** @type {Error} */ (cause).message}`, { cause });
  }
}
