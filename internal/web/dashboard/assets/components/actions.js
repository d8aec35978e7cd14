// Runs the changes that buttons and forms ask for: once for each press, with the server's answer as a message.
import { session } from "../lib/api.js";
import { refresh } from "../lib/resource.js";
import { Store } from "../lib/store.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";

/** @import { Children } from "../lib/view.js" */

/** @typedef {() => Promise<Children>} Change It returns the message for the user, or nothing if the user has declined. */

const toastMs = 8000;
// A server often answers between the two presses of a double press.
const doublePressMs = 500;

const toast = new Store(/** @type {{message: Children, failed?: boolean} | null} */ (null));
session.subscribe(() => toast.set(null));

// The second click of a double click can hit another control: that of the next row, or of a dialog that the first has opened.
// So can the repeats of a key that is held down.
for (const type of ["click", "keydown"]) {
  addEventListener(type, (event) => {
    const isRepeat = event instanceof KeyboardEvent ? event.repeat && event.key === "Enter" : event instanceof MouseEvent && event.detail > 1;
    if (!isRepeat || !(event.target instanceof Element) || !event.target.closest("button")) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
}

/**
 * Shows a message in the style of an error.
 * @param {string} message
 */
export const warn = (message) => toast.set({ message, failed: true });

/**
 * Runs a change, shows its message or its error, and reloads the page's data.
 * @param {Change} change
 * @param {(message: string) => void} [showError]
 */
export async function perform(change, showError = warn) {
  const startedIn = session.value;
  try {
    const message = await change();
    if (message && session.value === startedIn) toast.set({ message });
  } catch (error) {
    if (session.value === startedIn) showError(/** @type {Error} */ (error).message);
  }
  refresh();
}

/**
 * Returns whether a control is busy, and a perform that does nothing while it is.
 * @returns {[boolean, typeof perform]}
 */
export function useOnce() {
  const [busy, setBusy] = useState(false);
  const isRunning = useRef(false); // busy changes only with the next render
  return [busy, async (change, showError) => {
    if (isRunning.current) return;
    isRunning.current = true;
    setBusy(true);
    await Promise.all([perform(change, showError), new Promise((resolve) => setTimeout(resolve, doublePressMs))]);
    isRunning.current = false;
    setBusy(false);
  }];
}

/** @param {{run: Change, kind?: "primary" | "danger", children: Children}} props */
export function Action({ run, kind, children }) {
  const [busy, performOnce] = useOnce();
  // aria-disabled keeps the keyboard focus, which a disabled button would lose.
  return html`<button type="button" class=${kind} aria-disabled=${busy} onClick=${() => performOnce(run)}>${children}</button>`;
}

/** Shows the result of the last action. An error, or a message with a link, stays until it is dismissed. */
export function Toast() {
  const shown = toast.use();
  useEffect(() => {
    const timer = typeof shown?.message === "string" && !shown.failed ? setTimeout(() => toast.set(null), toastMs) : undefined;
    return () => clearTimeout(timer);
  }, [shown]);
  return html`<div role="status">${shown && html`
    <div class="toast" data-tone=${shown.failed ? "dead" : "complete"}>
      <p>${shown.message}</p><button aria-label="Dismiss" onClick=${() => toast.set(null)}>×</button>
    </div>`}
  </div>`;
}
