// The list of a workflow's steps, and the dialog that shows one.
import { path, request } from "../lib/api.js";
import { capitalize, errorSummary, number, unknown } from "../lib/format.js";
import { link, navigate, route, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";
import { conditions, elapsed, stepStates, typeOf, useSteps } from "../lib/workflow.js";
import { Action } from "./actions.js";
import { confirmed, Dialog } from "./dialog.js";
import { Empty, Facts, Json, loaded, Time } from "./display.js";
import { Choice, Filters } from "./filters.js";
import { Pager, table } from "./table.js";
import { WorkflowState } from "./workflow-state.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { GraphNode, Info, Step, StepList, Workflow } from "../lib/types.js" */
/** @import { Children } from "../lib/view.js" */
/** @import { Column } from "./table.js" */

/** @param {{name: string, children?: Children}} props */
export function StepLink({ name, children = name }) {
  const { page, query } = route.use();
  return html`<a href=${link(page, { ...query, step: name })}>${children}</a>`;
}

/** @param {Step} step */
const runTime = (step) => (step.started_at && step.finished_at ? elapsed(step.started_at, step.finished_at) : undefined);

/** @type {Column<Step>[]} */
const columns = [
  { name: "Step", kind: "title", cell: (step) => html`<${StepLink} name=${step.name} /><small>${typeOf(step)}</small>` },
  { name: "State", cell: (step) => html`<${WorkflowState} state=${step.state} handled=${step.handled} />` },
  { name: "Process", kind: "wrap", cell: (step) => step.process },
  { name: "Error", kind: "text", cell: (step) => (step.error || step.reason) && html`<span class="clamp error">${errorSummary(step.error || step.reason)}</span>` },
  { name: "Run time", kind: "number", cell: (step) => runTime(step) ?? unknown },
];

/** @param {{workflow: Workflow, nodes: GraphNode[]}} props The nodes supply the filters' options. */
export function StepTable({ workflow, nodes }) {
  const { state, process, type, cursor } = route.use().query;
  const url = path`workflows/${workflow.id}/steps`;
  /** @type {Resource<StepList>} */
  const page = useSteps(withQuery(url, { state, process, type, cursor, limit: "25" }), workflow);
  // The failed steps come first, wherever their place is among thousands.
  const showsFailedFirst = workflow.counts.failed > 0 && !state && !cursor;
  /** @type {Resource<StepList>} */
  const failures = useSteps(showsFailedFirst ? withQuery(url, { state: "failed", process, type, limit: "25" }) : "", workflow);
  const failed = failures.data?.steps.toSorted((a, b) => Number(a.handled ?? false) - Number(b.handled ?? false)) ?? [];
  return html`
    <header>
      <h2>Steps</h2>
      <${Filters}>
        <${Choice} name="state" label="State" options=${stepStates} format=${capitalize} />
        <${Choice} name="process" label="Process" options=${nodes.map((node) => node.process).filter(Boolean).sort()} />
        <${Choice} name="type" label="Type" options=${nodes.map((node) => node.type).filter(Boolean).sort()} />
      <//>
    </header>
    ${loaded(page, ({ steps, next }) => {
      const rows = [...failed, ...steps.filter((step) => !failed.some(({ name }) => name === step.name))];
      if (rows.length) return table(rows, (step) => step.name, columns);
      if (next) return html`<${Empty} icon="workflows" title="No match so far">The next page searches further steps.<//>`;
      return html`<${Empty} icon="workflows" title="No matching steps">Try a wider filter.<//>`;
    })}
    <${Pager} next=${page.data?.next} />`;
}

/** @param {{step: Step, tracking: boolean}} props */
function StepDetails({ step, tracking }) {
  const { needs = [], need_count = 0 } = step;
  const published = step.state !== "waiting" && step.state !== "skipped";
  const jobID = html`<code>${step.job_id}</code>`;
  const job = tracking && published ? html`<a href=${link("job", { id: step.job_id, process: step.process })}>${jobID}</a>` : jobID;
  return html`
    <${Facts} facts=${{
      Type: typeOf(step),
      State: html`<${WorkflowState} state=${step.state} handled=${step.handled} />`,
      Job: step.signal ? undefined : job,
      Process: step.signal ? undefined : step.process,
      "Added by": step.added_by && html`<${StepLink} name=${step.added_by} />`,
      Runs: conditions[step.when],
      Attempt: step.attempt,
      Reason: step.reason,
      "Times out": step.timeout_at && html`<${Time} at=${step.timeout_at} />`,
      Signalled: step.signalled_at && html`<${Time} at=${step.signalled_at} />`,
      Sender: step.sender,
      Finished: step.finished_at && html`<${Time} at=${step.finished_at} />`,
      "Run time": runTime(step),
    }} />
    ${needs.length > 0 && html`<h3>Needs</h3><p>
      ${needs.map((name, i) => html`${i > 0 && ", "}<${StepLink} name=${name} />`)}
      ${need_count > needs.length && ` and ${number(need_count - needs.length)} more`}
    </p>`}
    ${step.error && html`<h3>Error</h3><pre class="error" tabindex="0">${step.error}</pre>`}
    ${step.result !== undefined && html`<h3>Result</h3><${Json} value=${step.result} />`}`;
}

/** @param {{workflow: Workflow}} props */
export function RetryButton({ workflow: { id, state, failed_step } }) {
  async function retry() {
    const effect = "Failed and cancelled steps run again, and skipped steps follow. Steps that have succeeded or that a fallback has replaced do not run again.";
    if (!(await confirmed("Retry this workflow?", effect, "Retry"))) return;
    await request("POST", path`workflows/${id}/retry`);
    navigate(route.value.page, { ...route.value.query, step: "" }); // a step's dialog would cover the result
    return "Retrying the workflow.";
  }
  const isRetryable = state === "running" ? failed_step != null : state !== "succeeded";
  return isRetryable && html`<${Action} kind="primary" run=${retry}>Retry<//>`;
}

/** @param {Step} step */
const runsInARetry = ({ state, handled }) => (state === "failed" && !handled) || state === "cancelled";

/** @param {{workflow: Workflow, name: string, info: Info}} props */
export function StepDialog({ workflow, name, info }) {
  /** @type {Resource<StepList>} */
  const page = useSteps(withQuery(path`workflows/${workflow.id}/steps`, { name, results: "true" }), workflow);
  return html`<${Dialog} title=${name} onClose=${() => navigate(route.value.page, { ...route.value.query, step: "" })}>
    ${loaded(page, ({ steps }) => steps.map((step) => html`
      <${StepDetails} step=${step} tracking=${info.tracking} />
      ${!info.read_only && runsInARetry(step) && html`<div class="row end"><${RetryButton} workflow=${workflow} /></div>`}`))}
  <//>`;
}
