// A form in a dialog, and its fields.
import { JsonText } from "../lib/json.js";
import { html, useLayoutEffect, useRef, useState, withFields } from "../lib/view.js";
import { useOnce, warn } from "./actions.js";
import { openDialog } from "./dialog.js";
import { Alert } from "./display.js";

/** @import { Children } from "../lib/view.js" */

/**
 * @typedef {object} FormSpec
 * @property {string} title
 * @property {string} label of the submit button
 * @property {Children} fields
 * @property {(fields: Record<string, string>) => Promise<Children>} submit returns a message. An error keeps the form open.
 */

/** @param {FormSpec} spec */
export function openForm(spec) {
  const dialog = openDialog(spec.title, html`<${Form} spec=${spec} close=${() => dialog.close()} />`);
}

/** @param {{spec: FormSpec, close: () => void}} props */
function Form({ spec, close }) {
  const [busy, performOnce] = useOnce();
  const [error, setError] = useState("");
  const form = useRef(/** @type {HTMLFormElement | null} */ (null));
  // This runs before the dialog opens, which would otherwise focus its button to close.
  useLayoutEffect(() => {
    const field = form.current?.querySelector("[autofocus]") ?? form.current?.querySelector("input, select, textarea");
    field?.toggleAttribute("autofocus", true);
  }, []);
  // On a phone, a form can be longer than the screen.
  useLayoutEffect(() => {
    if (error) form.current?.lastElementChild?.scrollIntoView({ block: "nearest" });
  }, [error]);
  /** @param {Record<string, string>} fields */
  async function submit(fields) {
    setError("");
    const message = await spec.submit(fields);
    close();
    return message;
  }
  /** @param {string} message */
  const showError = (message) => (form.current ? setError(message) : warn(message));
  return html`<form class="form" ref=${form} onSubmit=${withFields((fields) => performOnce(() => submit(fields), showError))}>
    ${spec.fields}
    ${error && html`<${Alert} title="Could not ${spec.label.toLowerCase()}.">${error}<//>`}
    <div class="row end">${busy && html`<small>Waiting for the server…</small>`}<button class="primary" aria-disabled=${busy}>${spec.label}</button></div>
  </form>`;
}

/** @param {{name: string, label: string, options: string[], selected?: string}} props */
export function SelectField({ name, label, options, selected }) {
  return html`<label>${label}<select name=${name}>
    ${options.map((option) => html`<option value=${option} defaultSelected=${option === selected}>${option}</option>`)}
  </select></label>`;
}

/** @param {{name: string, label: string, text?: string, rows?: number, placeholder?: string}} props Not even the spaces of the text change unless the user asks. */
export function JsonField({ name, label, text, rows = 6, placeholder = "{}" }) {
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  function indent() {
    const field = /** @type {HTMLTextAreaElement} */ (area.current);
    try {
      field.value = parseField(field.value, name).indented();
    } catch {
      field.focus(); // submitting the form shows what is wrong
    }
  }
  return html`<div class="json-field">
    <label>${label}<textarea ref=${area} name=${name} rows=${rows} placeholder=${placeholder} spellcheck=${false} autocapitalize="off" defaultValue=${text} /></label>
    ${text && html`<button type="button" class="link" onClick=${indent}>Indent</button>`}
  </div>`;
}

/**
 * Checks the text of a JsonField. An empty one is {}.
 * @param {string} text
 * @param {string} name
 */
export function parseField(text, name) {
  const json = text.trim() || "{}";
  try {
    JSON.parse(json);
  } catch (cause) {
    throw new Error(`The ${name} is not JSON: ${/** @type {Error} */ (cause).message}`, { cause });
  }
  return new JsonText(json);
}
