import { Empty, loaded, PageHeader, Time } from "../components/display.js";
import { Filters, Search, Tabs } from "../components/filters.js";
import { Pager, table } from "../components/table.js";
import { StepProgress, WorkflowState } from "../components/workflow-state.js";
import { capitalize, errorSummary, sum } from "../lib/format.js";
import { useResource } from "../lib/resource.js";
import { link, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";
import { elapsed } from "../lib/workflow.js";

/** @import { Column } from "../components/table.js" */
/** @import { Resource } from "../lib/resource.js" */
/** @import { Query } from "../lib/router.js" */
/** @import { PageProps, Workflow, WorkflowList } from "../lib/types.js" */

const states = ["running", "succeeded", "failed", "cancelled"];

/** @param {{text?: string}} props */
const Problem = ({ text }) => (text ? html`<span class="clamp error">${errorSummary(text)}</span>` : null);

/** @type {Column<Workflow>[]} */
const columns = [
  { name: "Workflow", kind: "title", cell: ({ id, name }) => html`<a href=${link("workflow", { id })}>${name || id}</a>${name && html`<small><code>${id}</code></small>`}` },
  { name: "State", cell: (w) => html`<${WorkflowState} state=${w.state} stopping=${w.stopping} stalled=${w.stalled} awaiting=${w.counts.awaiting} />` },
  { name: "Steps", kind: "text", cell: (w) => html`<${StepProgress} counts=${w.counts} isHandled=${w.state === "succeeded"} /><${Problem} text=${w.stalled || w.error} />` },
  { name: "Duration", kind: "number", cell: (w) => elapsed(w.created_at, w.finished_at) },
  { name: "Created", kind: "number", cell: (w) => html`<${Time} at=${w.created_at} />` },
];

/** @param {{page: Resource<WorkflowList>, query: Query}} props */
function List({ page, query: { state = "", q, cursor } }) {
  const totals = page.data?.totals;
  const tabs = [
    { value: "", label: "All", count: sum(Object.values(totals ?? {})) },
    ...states.map((value) => ({ value, label: capitalize(value), count: totals?.[value] })),
  ];
  const awaiting = page.data?.awaiting;
  if (awaiting || state === "awaiting") tabs.push({ value: "awaiting", label: "Awaiting signal", count: awaiting });
  const stalled = page.data?.stalled;
  if (stalled || state === "stalled") tabs.push({ value: "stalled", label: "Stalled", count: stalled });
  // The totals are those of all workflows, so a search shows none.
  return html`
    <${Tabs} name="state" current=${state} tabs=${q ? tabs.map(({ value, label }) => ({ value, label })) : tabs} />
    <${Filters}><${Search} name="q" label="Search id or name" /><//>
    <section class="card workflows">
      ${loaded(page, ({ workflows, next }) => {
        if (workflows.length) return table(workflows, (w) => w.id, columns);
        if (q && next) return html`<${Empty} icon="workflows" title="No match so far">The next page searches older workflows.<//>`;
        if (q) return html`<${Empty} icon="workflows" title="No matching workflows">Try a wider filter.<//>`;
        if (cursor) return html`<${Empty} icon="workflows" title="No more workflows">Go to the first page.<//>`;
        if (state) return html`<${Empty} icon="workflows" title="No ${state} workflows">This list updates by itself.<//>`;
        return html`<${Empty} icon="workflows" title="No workflows yet">Submit one with <code>consumer workflows submit FILE</code>, a library or the REST API.<//>`;
      })}
      <${Pager} next=${page.data?.next} />
    </section>`;
}

/** @param {PageProps} props */
export function WorkflowsPage({ query }) {
  const filter = query.state === "stalled" || query.state === "awaiting" ? { [query.state]: "true" } : { state: query.state };
  /** @type {Resource<WorkflowList>} */
  const page = useResource(withQuery("workflows", { ...filter, q: query.q, cursor: query.cursor, limit: "25" }), {
    isCostly: Boolean(query.q), rows: ({ workflows }) => workflows.map((w) => w.id),
  });
  return html`
    <${PageHeader} title="Workflows" subtitle="Graphs of jobs, newest first." />
    ${page.error?.status === 422 && !query.state ? html`
      <section class="card"><${Empty} icon="workflows" title="Workflows need a state store">${capitalize(page.error.message)}<//></section>
    ` : html`<${List} page=${page} query=${query} />`}`;
}
