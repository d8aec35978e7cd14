// Modal dialogs. They are outside the page, so live updates leave them alone, but they end with it and with the session.
import { thisVisit } from "../lib/router.js";
import { Store } from "../lib/store.js";
import { html, useLayoutEffect, useRef } from "../lib/view.js";

/** @import { Children } from "../lib/view.js" */

const opened = new Store(/** @type {{title: string, content: Children, close: (value?: string) => void}[]} */ ([]));

/**
 * Opens a dialog on top of any others.
 * @param {string} title
 * @param {Children} content
 * @returns {{close: () => void, closed: Promise<string>}} closed has the value of the button that has closed it, or ""
 */
export function openDialog(title, content) {
  const visit = thisVisit();
  /** @type {PromiseWithResolvers<string>} */
  const { promise: closed, resolve } = Promise.withResolvers();
  const dialog = { title, content, close };
  const dismiss = () => close();
  function close(value = "") {
    visit.removeEventListener("abort", dismiss);
    opened.set(opened.value.filter((other) => other !== dialog));
    resolve(value);
  }
  visit.addEventListener("abort", dismiss);
  opened.set([...opened.value, dialog]);
  return { close: dismiss, closed };
}

/** Shows the dialogs of openDialog. */
export const Dialogs = () => opened.use().map((dialog) => html`<${Dialog} key=${dialog} title=${dialog.title} onClose=${dialog.close}>${dialog.content}<//>`);

/** @param {{title: string, onClose: (value: string) => void, children: Children}} props onClose is called if the user closes it. */
export function Dialog({ title, onClose, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    return () => element?.close(); // this gives the focus back
  }, []);
  return html`<dialog ref=${dialog} aria-label=${title} onClose=${() => dialog.current && onClose(dialog.current.returnValue)}>
    <header><h2>${title}</h2><button aria-label="Close" onClick=${() => dialog.current?.close()}>×</button></header>
    ${children}
  </dialog>`;
}

/**
 * Asks the user to confirm an action.
 * @param {string} title
 * @param {string} text
 * @param {string} label of the confirming button
 */
export async function confirmed(title, text, label) {
  const { closed } = openDialog(title, html`
    <p>${text}</p>
    <form method="dialog" class="row end">
      <button autofocus>Go back</button>
      <button value="yes" class="danger">${label}</button>
    </form>`);
  return (await closed) === "yes";
}
