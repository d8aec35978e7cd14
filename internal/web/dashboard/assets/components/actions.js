// Buttons that change something, with their confirmations and result messages.
import { refresh } from "../lib/live.js";
import { Store } from "../lib/store.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "../lib/view.js";

/** @import { Children } from "../lib/view.js" */

const toastMs = 6000;
const toast = new Store(/** @type {{text: string, failed?: boolean} | null} */ (null));
const question = new Store(/** @type {{title: string, text: string, label: string, answer: (yes: boolean) => void} | null} */ (null));

/** @param {string} text */
export const notify = (text) => toast.set({ text });

/**
 * Shows a message in the style of an error.
 * @param {string} text
 */
export const warn = (text) => toast.set({ text, failed: true });

/**
 * Runs a change, shows the message it returns or the error it throws, and reloads the page's data.
 * @param {() => Promise<string | undefined>} run
 */
export async function perform(run) {
  try {
    const text = await run();
    if (text) notify(text);
  } catch (error) {
    toast.set({ text: /** @type {Error} */ (error).message, failed: true });
  }
  refresh();
}

/**
 * Asks the user to confirm an action.
 * @param {string} title
 * @param {string} text
 * @param {string} label of the confirming button
 * @returns {Promise<boolean>}
 */
export function confirmed(title, text, label) {
  return new Promise((answer) => question.set({ title, text, label, answer }));
}

/** @param {{run: () => Promise<string | undefined>, kind?: "primary" | "danger", children: Children}} props */
export function Action({ run, kind, children }) {
  const [busy, setBusy] = useState(false);
  async function click() {
    if (busy) return;
    setBusy(true);
    await perform(run);
    setBusy(false);
  }
  // aria-disabled keeps the keyboard focus, which a disabled button would lose.
  return html`<button type="button" class=${kind} aria-disabled=${busy} onClick=${click}>${children}</button>`;
}

/** @param {{title: string, onClose: (value: string) => void, children: Children}} props */
export function Dialog({ title, onClose, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return html`<dialog ref=${dialog} aria-label=${title} onClose=${() => onClose(dialog.current?.returnValue ?? "")}>
    <header><h2>${title}</h2><button aria-label="Close" onClick=${() => dialog.current?.close()}>×</button></header>
    ${children}
  </dialog>`;
}

/** Shows the pending confirmation. */
export function Confirmation() {
  const asked = question.use();
  /** @param {string} value */
  function close(value) {
    question.set(null);
    asked?.answer(value === "yes");
  }
  return asked && html`<${Dialog} title=${asked.title} onClose=${close}>
    <p>${asked.text}</p>
    <form method="dialog" class="row end">
      <button autofocus>Go back</button>
      <button value="yes" class="danger">${asked.label}</button>
    </form>
  <//>`;
}

/** Shows the result of the last action. An error stays until it is dismissed. */
export function Toast() {
  const shown = toast.use();
  useEffect(() => {
    const timer = shown && !shown.failed ? setTimeout(() => toast.set(null), toastMs) : undefined;
    return () => clearTimeout(timer);
  }, [shown]);
  return html`<div role="status">${shown && html`
    <div class="toast" data-tone=${shown.failed ? "dead" : "complete"}>
      ${shown.text}<button aria-label="Dismiss" onClick=${() => toast.set(null)}>×</button>
    </div>`}
  </div>`;
}
