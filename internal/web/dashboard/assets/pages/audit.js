import { Alert, Badge, Empty, loaded, Note, PageHeader, Time } from "../components/display.js";
import { Filters, Search, Tabs } from "../components/filters.js";
import { Pager, table } from "../components/table.js";
import { hidesContents } from "../lib/api.js";
import { number } from "../lib/format.js";
import { useResource } from "../lib/resource.js";
import { withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { Page, PageProps } from "../lib/types.js" */

/**
 * @typedef {object} Entry
 * @property {string} id
 * @property {string} at
 * @property {{via: "rest" | "dashboard" | "cli", token?: string, user?: string, address?: string, forwarded_for?: string}} caller
 * @property {string} action
 * @property {Record<string, string>} [target]
 * @property {"ok" | "failed" | "interrupted" | "started" | "refused"} outcome
 * @property {string} [error]
 * @property {number} count
 * @property {boolean} [at_least]
 * @property {number} [skipped]
 * @property {number} [failed]
 * @property {number} [requests]
 */

const reloadMs = 5000;

const tabs = [
  { value: "change", label: "Changes", meaning: "What operators have changed, newest first." },
  { value: "traffic", label: "Traffic", meaning: "What applications have published, reported and cancelled." },
  { value: "refused", label: "Refused", meaning: "Wrong tokens, and tokens that lacked a right." },
];
const interfaces = { rest: "REST", dashboard: "Dashboard", cli: "Command line" };
const tones = { ok: "green", failed: "red", refused: "red", interrupted: "amber", started: "blue" };

/** @param {Entry} entry */
function caller({ caller: c, outcome }) {
  const names = [c.user, c.token].filter(Boolean).join(" with ");
  return html`${names || (outcome === "refused" ? "Unknown" : "No token")}
    <small>${interfaces[c.via]} from ${c.address ?? "several addresses"}${c.forwarded_for && `, for ${c.forwarded_for}`}</small>`;
}

/** @param {Entry} entry */
function details({ target = {}, error }) {
  return html`${Object.entries(target).map(([name, value]) => html`<div key=${name}><span class="muted">${name}</span> <code>${String(value)}</code></div>`)}
    ${error && html`<span class="clamp error" title=${error}>${error}</span>`}`;
}

/** @param {Entry} entry */
function count({ outcome, count: done, at_least, skipped, failed, requests = 1 }) {
  if (outcome === "refused") return requests > 1 ? `${number(requests)} requests` : "1 request";
  const notes = [skipped && `${number(skipped)} skipped`, failed && `${number(failed)} failed`, requests > 1 && `in ${number(requests)} requests`];
  const known = `${at_least ? "At least " : ""}${number(done)}`;
  return html`${outcome === "started" ? "Not known yet" : known}<small>${notes.filter(Boolean).join(", ")}</small>`;
}

/** @type {Column<Entry>[]} */
const columns = [
  { name: "Action", kind: "title", cell: (e) => e.action },
  { name: "Target", kind: "text", cell: details },
  { name: "Caller", kind: "wrap", cell: caller },
  { name: "Outcome", cell: (e) => html`<${Badge} state=${e.outcome} tone=${tones[e.outcome]} />` },
  { name: "Count", kind: "number", cell: count },
  { name: "Time", kind: "number", cell: (e) => html`<${Time} at=${e.at} />` },
];

/** @param {PageProps} props */
export function AuditPage({ info, query: { kind = "change", q, cursor } }) {
  /** @type {Resource<Page<Entry> & {shared: boolean, error?: string}>} */
  const page = useResource(withQuery("audit", { kind, q, cursor, limit: "25" }), { everyMs: reloadMs, rows: ({ items }) => items.map((e) => e.id) });
  const { data } = page;
  return html`
    <${PageHeader} title="Audit trail" subtitle=${tabs.find((tab) => tab.value === kind)?.meaning} />
    ${data?.error && html`<${Alert} title="The stored entries are missing.">These are only the entries that this server has yet to store. <small>${data.error}</small><//>`}
    ${data && !data.error && !data.shared && html`<${Note} title="This server only.">
      Without a shared state store, the list ends with a restart and lacks other hosts and commands. Their logs have every entry.
    <//>`}
    <${Tabs} name="kind" current=${kind} tabs=${tabs} />
    ${!hidesContents(info.access) && html`<${Filters}><${Search} name="q" label="Search caller, action or target" /><//>`}
    <section class="card">
      ${loaded(page, ({ items }) => (items.length ? table(items, (e) => e.id, columns) : html`
        <${Empty} icon="audit" title=${q ? "No entry matches" : "No entries"}>This list updates by itself.<//>`))}
      <${Pager} next=${data?.next_cursor} />
    </section>`;
}
