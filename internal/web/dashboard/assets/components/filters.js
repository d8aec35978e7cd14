// Filter controls. Their state is the URL, so a filtered view can be shared.
import { hidesContents, rights } from "../lib/api.js";
import { compact } from "../lib/format.js";
import { refresh } from "../lib/resource.js";
import { link, navigate, route } from "../lib/router.js";
import { html, useLayoutEffect, useRef, useState, withFields } from "../lib/view.js";
import { Note } from "./display.js";

/** @import { Children } from "../lib/view.js" */

/** @param {{children: Children, folds?: string[]}} props A phone shows only the search, unless a field of folds is in use. */
export function Filters({ children, folds = [] }) {
  const { query } = route.use();
  const [unfolded, setUnfolded] = useState(false);
  const isFolded = folds.length > 0 && !unfolded && !folds.some((name) => query[name]);
  const apply = withFields((fields) => navigate(route.value.page, { ...route.value.query, ...fields, cursor: "" }));
  return html`<form class="filters ${isFolded ? "folded" : ""}" role="search" onSubmit=${apply} onChange=${apply}>
    ${children}
    <button onClick=${refresh}>Filter</button>
    ${isFolded && html`<button type="button" class="phone-only" onClick=${() => setUnfolded(true)}>More filters</button>`}
  </form>`;
}

/**
 * Binds a control to a query parameter without losing input on a live update.
 * @param {string} name
 */
function useField(name) {
  const applied = route.use().query[name] ?? "";
  const [value, setValue] = useState(applied);
  useLayoutEffect(() => setValue(applied), [applied]);
  return { name, value, onInput: (/** @type {{target: {value: string}}} */ event) => setValue(event.target.value) };
}

/** @param {{name: string, label: string}} props */
export function Search({ name, label }) {
  return html`<input type="search" aria-label=${label} placeholder=${label} ...${useField(name)} />`;
}

/**
 * A search in texts that the scope support cannot see.
 * @param {{name: string, label: string}} props
 */
export function ContentSearch(props) {
  return !hidesContents(rights.use()) && html`<${Search} ...${props} />`;
}

export function Where() {
  const access = rights.use();
  const field = useField("where");
  if (hidesContents(access) && !access?.show) return null;
  return html`<input type="search" aria-label="Exact fields" placeholder=${`Exact: ${access?.show?.[0] ?? "payload.orderId"}=4711`} autocapitalize="off" spellcheck=${false}
    title="Conditions on payload or meta, separated by spaces. All must hold." ...${field} />`;
}

/**
 * The filters of a listing as the body of a bulk action, which takes a list of conditions.
 * @param {{where?: string}} filter
 */
export const asBody = (filter) => ({ ...filter, where: filter.where ? [filter.where] : undefined });

/** @param {{name: string, label: string, options?: string[], format?: (option: string) => string}} props */
export function Choice({ name, label, options = [], format = String }) {
  const field = useField(name);
  const values = [...new Set([...options, field.value])].filter(Boolean);
  const required = rights.use()?.processes && name === "process";
  return html`<select aria-label=${label} ...${field}>
    ${!(required && field.value) && html`<option value="">Any ${label.toLowerCase()}</option>`}
    ${values.map((value) => html`<option key=${value} value=${value}>${format(value)}</option>`)}
  </select>`;
}

/** @param {{name: string, current: string, tabs: {value: string, label: string, count?: number | null}[], atLeast?: boolean}} props atLeast means that the counts are lower bounds. */
export function Tabs({ name, current, tabs, atLeast }) {
  const { page, query } = route.use();
  const nav = useRef(/** @type {HTMLElement | null} */ (null));
  // A phone has the tabs in one row that scrolls.
  useLayoutEffect(() => void nav.current?.querySelector("[aria-current=true]")?.scrollIntoView({ block: "nearest", inline: "center" }), [current]);
  return html`<nav class="tabs" ref=${nav} aria-label=${`Filter by ${name}`}>
    ${tabs.map((tab) => html`
      <a key=${tab.value} href=${link(page, { ...query, [name]: tab.value, cursor: "" })} aria-current=${tab.value === current}>
        ${tab.label} ${"count" in tab && html`<span class="count">${compact(tab.count)}${atLeast && "+"}</span>`}
      </a>`)}
  </nav>`;
}

/** Shows the filter that a link on the Failures page has set. */
export function CauseFilter() {
  const { page, query } = route.use();
  return query.cause && html`<${Note} title="Filtered by one failure cause."><a href=${link(page, { ...query, cause: "", cursor: "" })}>Show all causes</a><//>`;
}
