import { link, route } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Children } from "../lib/view.js" */

/**
 * @template T
 * @typedef {object} Column
 * @property {string} name
 * @property {(row: T) => Children} cell
 * @property {"title" | "number" | "text" | "wrap" | "select" | "actions" | "buttons"} [kind]
 * @property {Children} [header] replaces the name in the header row
 */

/**
 * Renders a table. On a phone each row becomes a block of labelled values.
 * @template T
 * @param {T[]} rows
 * @param {(row: T, index: number) => string} key
 * @param {Column<T>[]} columns
 */
export function table(rows, key, columns) {
  /** @param {T} row */
  const cells = (row) => columns.map((c) => html`<td class=${c.kind} data-label=${c.name}>${c.cell(row)}</td>`);
  return html`<div class="table"><table>
    <thead><tr>${columns.map((c) => html`<th scope="col" class=${c.kind}>${c.header ?? c.name}</th>`)}</tr></thead>
    <tbody>${rows.map((row, i) => html`<tr key=${key(row, i)}>${cells(row)}</tr>`)}</tbody>
  </table></div>`;
}

/**
 * A column of checkboxes.
 * @template {{id: string}} T
 * @param {T[]} rows
 * @param {(row: T) => string} key
 * @param {string[]} selected keys
 * @param {(keys: string[]) => void} select
 * @returns {Column<T>}
 */
export function checkboxes(rows, key, selected, select) {
  const all = rows.every((row) => selected.includes(key(row)));
  return {
    name: "Select",
    kind: "select",
    header: html`<input type="checkbox" aria-label="Select this page" checked=${all} onChange=${() => select(all ? [] : rows.map(key))} />`,
    cell: (row) => html`<input type="checkbox" aria-label="Select ${row.id}" checked=${selected.includes(key(row))}
      onChange=${() => select(selected.includes(key(row)) ? selected.filter((other) => other !== key(row)) : [...selected, key(row)])} />`,
  };
}

/** @param {{next?: string}} props The cursor of the next page. */
export function Pager({ next }) {
  const { page, query } = route.use();
  if (!next && !query.cursor) return null;
  return html`<nav class="pager row" aria-label="Pages">
    ${query.cursor && html`<a class="button" href=${link(page, { ...query, cursor: "" })}>First page</a>`}
    ${next && html`<a class="button" href=${link(page, { ...query, cursor: next })}>Next page</a>`}
  </nav>`;
}
