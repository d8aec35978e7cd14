import { Action } from "../components/actions.js";
import { runBulk } from "../components/bulk.js";
import { Alert, Empty, loaded, Note, PageHeader, ReadAt, Time } from "../components/display.js";
import { Choice, Filters, Search } from "../components/filters.js";
import { table } from "../components/table.js";
import { path } from "../lib/api.js";
import { capitalize, number, plural, unknown } from "../lib/format.js";
import { useProcesses } from "../lib/live.js";
import { useResource } from "../lib/resource.js";
import { link, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { FailureGroup, FailureReport, PageProps } from "../lib/types.js" */

const maxShown = 100;

/**
 * Retries come first. Otherwise a replayed job that fails again would be retried too.
 * @param {FailureGroup} group
 * @param {boolean} tracking
 */
function replay({ id: cause, process, type, cause: text }, tracking) {
  const retry = { url: "job-actions/retry", body: { cause, process, state: "failed" } };
  const dead = { url: path`processes/${process}/dead-letters/replay`, body: { cause } };
  return runBulk({
    steps: tracking ? [retry, dead] : [dead], verb: "Replay", past: "Replayed", process,
    effect: `These ${type} jobs failed with “${text}”. Retrying jobs run now, and dead ones get a fresh attempt budget.`,
  });
}

/** @type {(page: string, group: FailureGroup, count: number, state?: string) => import("../lib/view.js").Children} */
const countLink = (page, { id: cause, process }, count, state) =>
  (count ? html`<a href=${link(page, { process, cause, state })}>${number(count)}</a>` : number(count));

/** @param {FailureGroup} group A retry that is due is among the ready jobs. */
function retrying(group) {
  const { failing, due = 0 } = group;
  return html`${countLink("jobs", group, failing - due, "failed")}${due > 0 && html`<small>and ${countLink("jobs", group, due, "inactive")} due</small>`}`;
}

/** @param {FailureGroup} group */
const keyOf = ({ process, id }) => `${process} ${id}`;

/** @param {Pick<PageProps, "info" | "query"> & {report: FailureReport}} props */
function Groups({ info, query, report }) {
  const text = query.q?.toLowerCase() ?? "";
  const groups = report.groups.filter((g) => `${g.type}\n${g.cause}\n${g.example_error}`.toLowerCase().includes(text));
  if (!groups.length) {
    if (text || query.process) return html`<${Empty} icon="failures" title="No matching failures">Try a wider filter.<//>`;
    if (report.partial) return html`<${Empty} icon="failures" title="No failures could be read">Refresh to try again.<//>`;
    return html`<${Empty} icon="check" title="No failures">Retrying and dead jobs appear here, grouped by cause.<//>`;
  }
  /** @type {Column<FailureGroup>[]} */
  const columns = [
    { name: "Job type", kind: "title", cell: (g) => html`${g.type || "Unreadable messages"}<small>${g.process}</small>` },
    { name: "Cause", kind: "text", cell: (g) => html`<span class="clamp" title=${g.example_error}>${g.cause || unknown}</span>` },
    { name: "Retrying", kind: "number", cell: (g) => (report.tracking ? retrying(g) : unknown) },
    { name: "Dead", kind: "number", cell: (g) => countLink("dead-letters", g, g.dead) },
    { name: "First", cell: (g) => html`<${Time} at=${g.first_at} />` },
    { name: "Last", cell: (g) => html`<${Time} at=${g.last_at} />` },
  ];
  if (!info.read_only) {
    columns.push({ name: "Actions", kind: "actions", cell: (g) => g.type && html`<${Action} run=${() => replay(g, report.tracking)}>Replay<//>` });
  }
  const shown = groups.slice(0, maxShown);
  return html`
    <header><span class="muted">${shown.length < report.total_groups && `${shown.length} of `}${plural(report.total_groups, "group")}, largest first</span></header>
    ${table(shown, keyOf, columns)}`;
}

/** @param {PageProps} props */
export function FailuresPage({ info, query }) {
  const processes = useProcesses();
  // The report reads all dead letters, so it follows the counts instead of the clock.
  /** @type {Resource<FailureReport>} */
  const report = useResource(withQuery("failures", { process: query.process, limit: "1000" }), {
    everyMs: 60_000, isCostly: true, version: processes?.map((p) => [p.dead, p.retrying]).join(), rows: ({ groups }) => groups.map(keyOf),
  });
  return html`
    <${PageHeader} title="Failures" subtitle="Retrying and dead jobs, grouped by type and cause."><${ReadAt} loadedAt=${report.loadedAt} /><//>
    ${!info.tracking && html`<${Note} title="Only dead letters are counted.">Retrying jobs need job tracking.<//>`}
    ${report.data?.processes.map((p) => p.warnings?.length && html`
      <${Alert} tone="amber" title="The counts of ${p.process} are too low.">${capitalize(p.warnings.join("; "))}.<//>`)}
    <${Filters}>
      <${Search} name="q" label="Search type or cause" />
      <${Choice} name="process" label="Process" options=${processes?.map((p) => p.process)} />
    <//>
    <section class="card failures">${loaded(report, (data) => html`<${Groups} info=${info} query=${query} report=${data} />`)}</section>`;
}
