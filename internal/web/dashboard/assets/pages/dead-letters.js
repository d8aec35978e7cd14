import { Action } from "../components/actions.js";
import { runBulk } from "../components/bulk.js";
import { showDeadLetter } from "../components/dead-letter.js";
import { Badge, Empty, loaded, PageHeader, ReadAt, Time } from "../components/display.js";
import { asBody, CauseFilter, Choice, Filters, Search, Tabs, Where } from "../components/filters.js";
import { checkboxes, Pager, table } from "../components/table.js";
import { hidesContents, path, request } from "../lib/api.js";
import { errorSummary, plural } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { withQuery } from "../lib/router.js";
import { html, useRef, useState } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { DeadLetter, Page, PageProps } from "../lib/types.js" */

const reasons = ["failed", "exhausted", "unregistered", "malformed", "crashed", "too_large"];
const commands = {
  replay: { verb: "Replay", past: "Replayed", effect: "The jobs are published again with a fresh attempt budget." },
  purge: { verb: "Purge", past: "Purged", effect: "The jobs are deleted permanently. This cannot be undone." },
};

/** @param {DeadLetter} entry Only exact copies have the same key. */
const keyOf = ({ ref, id, at }) => ref ?? `${at} ${id}`;

/**
 * The refs choose the entries. The ids name them in the audit trail.
 * @param {DeadLetter[]} entries
 */
const selectionOf = (entries) => ({ ids: entries.map((e) => e.id), refs: entries.map((e) => e.ref), limit: entries.length });

/**
 * Replays chosen entries, which needs no confirmation.
 * @param {string} process
 * @param {DeadLetter[]} entries
 */
async function replay(process, entries) {
  const { count, skipped, detail } = await request("POST", path`processes/${process}/dead-letters/replay`, selectionOf(entries));
  const gone = entries.length - count - skipped;
  const text = [
    `Replayed ${plural(count, "dead letter")}.`,
    skipped > 0 && `Skipped ${skipped} that cannot be replayed${detail ? `: ${detail}` : ""}.`,
    gone > 0 && `${gone} had already been replayed or purged.`,
  ].filter(Boolean).join(" ");
  if (!count) throw new Error(text);
  return text;
}

/** @param {Pick<PageProps, "info"> & {process: string, entries: DeadLetter[], filter: object, filtered: boolean}} props */
function Entries({ info, process, entries, filter, filtered }) {
  const [checked, setChecked] = useState(/** @type {string[]} */ ([]));
  const selected = entries.filter((e) => checked.includes(keyOf(e)));
  const scope = selected.length ? "selected" : filtered ? "all matching" : "all";
  /** @param {"replay" | "purge"} command */
  function run(command) {
    if (command === "replay" && selected.length) return replay(process, selected);
    const body = selected.length ? selectionOf(selected) : { ...filter, all: true };
    return runBulk({ ...commands[command], noun: "dead letter", process, steps: [{ url: path`processes/${process}/dead-letters/${command}`, body }] });
  }
  /** @type {Column<DeadLetter>[]} */
  const columns = [
    { name: "Job", kind: "title", cell: (e) => html`
      <button class="link" onClick=${() => showDeadLetter(info, process, e)}>${e.type || "Unreadable message"}</button><small><code>${e.id}</code></small>` },
    { name: "Reason", cell: (e) => html`<${Badge} state=${e.reason || "unknown"} />` },
    { name: "Error", kind: "text", cell: (e) => html`<span class="clamp">${errorSummary(e.error)}</span>` },
    { name: "Failed", cell: (e) => html`<${Time} at=${e.at * 1000} />` },
  ];
  if (!info.read_only) {
    columns.unshift(checkboxes(entries, keyOf, checked, setChecked));
    columns.push({ name: "Actions", kind: "actions", cell: (e) => !e.unreadable && html`<${Action} run=${() => replay(process, [e])}>Replay<//>` });
  }
  /** @type {(entry: DeadLetter, index: number) => string} */
  const rowKey = (entry, index) => `${keyOf(entry)} ${entries.slice(0, index).filter((e) => keyOf(e) === keyOf(entry)).length}`;
  return html`
    <header>
      <span class="muted">${selected.length ? `${selected.length} selected` : `${entries.length} shown, oldest first`}</span>
      ${!info.read_only && html`<div class="row">
        <${Action} run=${() => run("replay")}>Replay ${scope}<//>
        <${Action} kind="danger" run=${() => run("purge")}>Purge ${scope}<//>
      </div>`}
    </header>
    ${table(entries, rowKey, columns)}`;
}

/** @param {PageProps} props */
export function DeadLettersPage({ info, query }) {
  const processes = useProcesses() ?? [];
  // Chosen once, so that the page does not switch process under the user when counts change.
  const initial = useRef(/** @type {string | undefined} */ (undefined));
  initial.current ??= (processes.find((p) => p.dead) ?? processes.at(0))?.process;
  const process = query.process ?? initial.current ?? "";
  const { q, id, type, reason, since, cause, where, cursor } = query;
  const search = { q, id, type, reason, since, cause, where };
  const filtered = Object.values(search).some(Boolean);
  // A listing scans the store, so it follows the count instead of the clock.
  /** @type {Resource<Page<DeadLetter>>} */
  const page = useResource(process && withQuery(path`processes/${process}/dead-letters`, { ...search, ignore_case: "true", cursor }), {
    everyMs: 60_000, isCostly: true, version: processes.find((p) => p.process === process)?.dead, rows: ({ items }) => items.map(keyOf),
  });
  const tabs = processes.map((p) => ({ value: p.process, label: p.process, ...(!filtered && { count: p.dead }) }));
  return html`
    <${PageHeader} title="Dead letters" subtitle="Jobs that run again only when you replay them."><${ReadAt} loadedAt=${page.loadedAt} /><//>
    <${Tabs} name="process" current=${process} tabs=${tabs} />
    <${Filters} folds=${["type", "where", "reason", "since"]}>
      ${hidesContents(info.access) ? html`<${Search} name="id" label="Job id" />` : html`<${Search} name="q" label="Search id, payload, error" />`}
      <${Search} name="type" label="Type, such as order.*" />
      <${Where} />
      <${Choice} name="reason" label="Reason" options=${reasons} />
      <${Choice} name="since" label="Time" options=${["15m", "1h", "24h"]} format=${(/** @type {string} */ age) => `Last ${age}`} />
    <//>
    <${CauseFilter} />
    <section class="card">
      ${loaded(page, ({ items }) => {
        if (items.length) return html`<${Entries} ...${{ info, process, filtered }} filter=${{ ...asBody(search), ignore_case: true }} entries=${items} />`;
        if (filtered || cursor) return html`<${Empty} icon="dead" title="No matching dead letters">Try a wider filter.<//>`;
        return html`<${Empty} icon="check" title="No dead letters">Jobs of ${process} that fail permanently appear here.<//>`;
      })}
      <${Pager} next=${page.data?.next_cursor} />
    </section>`;
}
