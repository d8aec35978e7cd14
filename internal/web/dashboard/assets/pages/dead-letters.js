import { Action, Dialog } from "../components/actions.js";
import { runBulk } from "../components/bulk.js";
import { Alert, Badge, Empty, Facts, Json, loaded, Loading, PageHeader, Time } from "../components/display.js";
import { asBody, CauseFilter, Choice, ContentSearch, Filters, Search, Tabs, Where } from "../components/filters.js";
import { JsonField, openForm, parseField } from "../components/form.js";
import { checkboxes, Pager, table } from "../components/table.js";
import { path, request } from "../lib/api.js";
import { errorSummary, plural } from "../lib/format.js";
import { refresh, useProcesses, useResource } from "../lib/live.js";
import { link, withQuery } from "../lib/router.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/live.js" */
/** @import { DeadLetter, Page, PageProps } from "../lib/types.js" */

const reasons = ["failed", "exhausted", "unregistered", "malformed", "crashed", "too_large"];
const commands = {
  replay: { verb: "Replay", past: "Replayed", effect: "The jobs are published again with a fresh attempt budget." },
  purge: { verb: "Purge", past: "Purged", effect: "The jobs are deleted permanently. This cannot be undone." },
};

/**
 * Replays or purges dead letters. Only a replay of chosen entries needs no confirmation.
 * @param {"replay" | "purge"} command
 * @param {string} process
 * @param {{ids?: string[], all?: boolean}} selection with any filters
 */
async function change(command, process, selection) {
  const url = path`processes/${process}/dead-letters/${command}`;
  if (command === "purge" || !selection.ids) return runBulk({ ...commands[command], noun: "dead letter", process, steps: [{ url, body: selection }] });
  const { count, skipped, detail } = await request("POST", url, selection);
  return `Replayed ${plural(count, "dead letter")}.${skipped ? ` Skipped ${skipped} that cannot be replayed${detail ? `: ${detail}` : ""}.` : ""}`;
}

/** @type {(process: string, entry: DeadLetter) => void} */
const editPayload = (process, { id, at, job }) => openForm({
  title: "Edit and replay",
  label: "Replay",
  fields: html`
    <p class="muted">The job keeps its id and gets a fresh attempt budget. The old payload is not kept.</p>
    <${JsonField} name="payload" label="Payload" rows=${12} value=${job?.payload} />`,
  async submit({ payload }) {
    await request("POST", path`processes/${process}/dead-letters/${id}/replay`, { at, payload: parseField(payload, "payload") });
    return "Replayed the job with the new payload.";
  },
});

/** @param {Pick<PageProps, "info"> & {process: string, id: string, onClose: () => void}} props */
function Inspector({ info, process, id, onClose }) {
  /** @type {Resource<DeadLetter>} */
  const entry = useResource(path`processes/${process}/dead-letters/${id}`, () => false);
  return html`<${Dialog} title="Dead letter" onClose=${onClose}>${loaded(entry, (e) => html`
    ${e.unreadable && html`<${Alert} title="Cannot be replayed.">${e.unreadable}<//>`}
    <${Facts} facts=${{
      Type: e.type || undefined, Reason: e.reason, Failed: html`<${Time} at=${e.at * 1000} />`,
      History: info.tracking && e.job ? html`<a href=${link("job", { id })}>Attempts and log</a>` : undefined,
    }} />
    <h3>Error</h3>
    <pre class="error" tabindex="0">${e.error}</pre>
    <h3>${e.job ? "Job" : "Raw message"}</h3>
    ${e.job ? html`<${Json} value=${e.job} />` : html`<pre tabindex="0">${decodeBase64(e.raw ?? "")}</pre>`}
    ${!info.read_only && e.job && !e.unreadable && e.type !== "(undecoded)" && html`
      <form method="dialog" class="row end" onSubmit=${() => setTimeout(() => editPayload(process, e))}><button>Edit payload</button></form>`}`)}
  <//>`;
}

/** @param {string} text */
const decodeBase64 = (text) => new TextDecoder().decode(Uint8Array.from(atob(text), (c) => c.charCodeAt(0)));

/** @param {Pick<PageProps, "info"> & {process: string, entries: DeadLetter[], filter: object, filtered: boolean}} props */
function Entries({ info, process, entries, filter, filtered }) {
  const [checked, setChecked] = useState(/** @type {string[]} */ ([]));
  const [inspected, setInspected] = useState("");
  const ids = checked.filter((id) => entries.some((e) => e.id === id));
  const selection = { ...filter, ...(ids.length ? { ids } : { all: true }) };
  const scope = ids.length ? "selected" : filtered ? "all matching" : "all";
  /** @type {Column<DeadLetter>[]} */
  const columns = [
    { name: "Job", kind: "title", cell: (e) => html`
      <button class="link" onClick=${() => setInspected(e.id)}>${e.type || "Unreadable message"}</button><small><code>${e.id}</code></small>` },
    { name: "Reason", cell: (e) => html`<${Badge} state=${e.reason || "unknown"} />` },
    { name: "Error", kind: "text", cell: (e) => html`<span class="clamp">${errorSummary(e.error)}</span>` },
    { name: "Failed", cell: (e) => html`<${Time} at=${e.at * 1000} />` },
  ];
  if (!info.read_only) {
    columns.unshift(checkboxes(entries, (e) => e.id, ids, setChecked));
    columns.push({ name: "Actions", kind: "actions", cell: (e) =>
      !e.unreadable && html`<${Action} run=${() => change("replay", process, { ...filter, ids: [e.id] })}>Replay<//>` });
  }
  return html`
    <header>
      <span class="muted">${ids.length ? `${ids.length} selected` : `${entries.length} shown, oldest first`}</span>
      ${!info.read_only && html`<div class="row">
        <${Action} run=${() => change("replay", process, selection)}>Replay ${scope}<//>
        <${Action} kind="danger" run=${() => change("purge", process, selection)}>Purge ${scope}<//>
      </div>`}
    </header>
    ${table(entries, (e, i) => `${i}:${e.id}`, columns)}
    ${inspected && html`<${Inspector} process=${process} id=${inspected} info=${info} onClose=${() => setInspected("")} />`}`;
}

/** @param {PageProps & {process: string}} props */
function List({ info, query, process }) {
  const search = { type: query.type, reason: query.reason, error: query.error, since: query.since, cause: query.cause, where: query.where };
  const filter = { ...asBody(search), ignore_case: true };
  const filtered = Object.values(search).some(Boolean);
  // Listing scans the store, so it does not repeat with every sample.
  /** @type {Resource<Page<DeadLetter>>} */
  const page = useResource(withQuery(path`processes/${process}/dead-letters`, { ...search, ignore_case: "true", cursor: query.cursor }), () => false);
  const hasEntries = Boolean(useProcesses()?.find((p) => p.process === process)?.dead);
  useEffect(() => {
    if (hasEntries && !page.data?.items.length && (page.data || page.error)) refresh();
  }, [hasEntries]);
  return html`<section class="card">
    ${loaded(page, ({ items }) => {
      if (items.length) return html`<${Entries} ...${{ info, process, filter, filtered }} entries=${items} />`;
      if (filtered || query.cursor) return html`<${Empty} icon="dead" title="No matching dead letters">Try a wider filter.<//>`;
      return html`<${Empty} icon="check" title="No dead letters">Jobs of ${process} that fail permanently appear here.<//>`;
    })}
    <${Pager} next=${page.data?.next_cursor} />
  </section>`;
}

/** @param {PageProps} props */
export function DeadLettersPage({ info, query }) {
  const processes = useProcesses() ?? [];
  // Chosen once, so that the page does not switch process under the user when counts change.
  const initial = useRef(/** @type {string | undefined} */ (undefined));
  initial.current ??= (processes.find((p) => p.dead) ?? processes.at(0))?.process;
  const process = query.process ?? initial.current;
  return html`
    <${PageHeader} title="Dead letters" subtitle="Jobs that run again only when you replay them."><button onClick=${refresh}>Refresh</button><//>
    <${Tabs} name="process" current=${process} tabs=${processes.map((p) => ({ value: p.process, label: p.process, count: p.dead }))} />
    <${Filters} folds=${["type", "where", "reason", "since"]}>
      <${ContentSearch} name="error" label="Search errors" />
      <${Search} name="type" label="Type, such as order.*" />
      <${Where} />
      <${Choice} name="reason" label="Reason" options=${reasons} />
      <${Choice} name="since" label="Time" options=${["15m", "1h", "24h"]} format=${(/** @type {string} */ age) => `Last ${age}`} />
    <//>
    <${CauseFilter} />
    ${process ? html`<${List} ...${{ info, query, process }} />` : html`<${Loading} />`}`;
}
