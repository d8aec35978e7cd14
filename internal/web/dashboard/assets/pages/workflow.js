import { Action } from "../components/actions.js";
import { confirmed } from "../components/dialog.js";
import { Alert, Card, Facts, loaded, Note, PageHeader, Time } from "../components/display.js";
import { WorkflowGraph } from "../components/workflow-graph.js";
import { AwaitingSteps } from "../components/workflow-signals.js";
import { StepProgress, WorkflowState } from "../components/workflow-state.js";
import { RetryButton, StepDialog, StepLink, StepTable } from "../components/workflow-steps.js";
import { path, request } from "../lib/api.js";
import { capitalize, errorSummary, number } from "../lib/format.js";
import { useResource } from "../lib/resource.js";
import { html, useEffect, useRef } from "../lib/view.js";
import { elapsed, useSteps } from "../lib/workflow.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Graph, PageProps, Workflow } from "../lib/types.js" */

/** @param {{workflow: Workflow}} props */
function Controls({ workflow }) {
  const { id, state, stopping } = workflow;
  async function cancel() {
    const effect = "Queued steps are cancelled and running steps are asked to stop. Steps marked always or on failure then run.";
    if (!(await confirmed("Cancel this workflow?", effect, "Cancel workflow"))) return;
    await request("POST", path`workflows/${id}/cancel`, { force: false });
    return "Cancellation requested.";
  }
  async function forceCancel() {
    const effect = "It ends now, without waiting for running steps. Steps marked always or on failure are cancelled too.";
    if (!(await confirmed("Force this workflow to end?", effect, "Force cancel"))) return;
    await request("POST", path`workflows/${id}/cancel`, { force: true });
    return "Cancelled the workflow.";
  }
  const running = state === "running";
  return html`
    <${RetryButton} workflow=${workflow} />
    ${running && !stopping && html`<${Action} key="cancel" run=${cancel}>Cancel workflow<//>`}
    ${running && html`<${Action} key="force" kind="danger" run=${forceCancel}>Force cancel<//>`}`;
}

/** @param {{workflow: Workflow}} props */
function Cause({ workflow: { state, stopping, error, failed_step } }) {
  if (!error) return null;
  if (state === "running" && stopping) {
    return html`<${Note} title="${capitalize(error)}." tone="amber">It waits for running steps, and for steps marked always or on failure.<//>`;
  }
  // The step's dialog has the stack trace.
  return html`<${Alert} title="Cause:" tone=${state === "cancelled" ? "amber" : "red"}>
    ${error.includes("\n") ? errorSummary(error) : error} ${failed_step && html`<${StepLink} name=${failed_step}>Show the step<//>`}
  <//>`;
}

/** @param {{workflow: Workflow}} props */
function Stall({ workflow: { stalled, stalled_process } }) {
  if (!stalled) return null;
  return html`<${Alert} title="Stalled:" tone="amber">
    ${capitalize(stalled)}. It continues when a host starts.
    ${stalled_process && html` After a rename, run <code>consumer reassign --from=${stalled_process} --to=NEW_NAME</code>.`}
  <//>`;
}

/** @param {{workflow: Workflow}} props */
function Summary({ workflow: w }) {
  const running = w.state === "running";
  return html`
    <${Stall} workflow=${w} />
    <${Cause} workflow=${w} />
    <section class="card workflow-summary">
      <${Facts} facts=${{
        State: html`<${WorkflowState} state=${w.state} stopping=${w.stopping} stalled=${w.stalled} awaiting=${w.counts.awaiting} />`,
        Steps: number(w.counts.total),
        Created: html`<${Time} at=${w.created_at} />`,
        Duration: elapsed(w.created_at, w.finished_at),
        [running ? "Times out" : "Expires"]: html`<${Time} at=${w.expires_at} />`,
        Trace: w.trace_id && html`<code>${w.trace_id}</code>`,
      }} />
      <${StepProgress} counts=${w.counts} isHandled=${w.state === "succeeded"} />
    </section>`;
}

/** @param {Pick<PageProps, "info" | "query"> & {workflow: Workflow}} props */
function WorkflowDetails({ workflow, info, query }) {
  /** @type {Resource<Graph>} */
  const graph = useSteps(path`workflows/${workflow.id}/graph`, workflow);
  const steps = useRef(/** @type {HTMLElement | null} */ (null));
  function showSteps() {
    steps.current?.focus({ preventScroll: true });
    steps.current?.scrollIntoView();
  }
  // The frame scrolls to the top for another page of a list, but this list is under the graph.
  const cursor = useRef(query.cursor);
  useEffect(() => {
    if (cursor.current !== query.cursor) showSteps();
    cursor.current = query.cursor;
  }, [query.cursor]);
  const legend = graph.data?.edges.some((edge) => edge.added) && html`<small>A dashed arrow leads to added steps.</small>`;
  return html`
    <${PageHeader} title=${workflow.name || "Workflow"} subtitle=${html`<code>${workflow.id}</code>`}>
      ${!info.read_only && html`<${Controls} workflow=${workflow} />`}
    <//>
    <${Summary} workflow=${workflow} />
    ${workflow.counts.awaiting > 0 && html`<${AwaitingSteps} workflow=${workflow} canSignal=${info.can_signal} />`}
    <${Card} title="Graph" aside=${legend}>${loaded(graph, (data) => html`<${WorkflowGraph} graph=${data} onGroup=${showSteps} />`)}<//>
    <section class="card steps" ref=${steps} tabindex="-1" aria-label="Steps"><${StepTable} workflow=${workflow} nodes=${graph.data?.nodes ?? []} /></section>
    ${query.step && html`<${StepDialog} workflow=${workflow} name=${query.step} info=${info} />`}`;
}

/** @param {PageProps} props */
export function WorkflowPage({ info, query }) {
  /** @type {Resource<Workflow>} */
  const workflow = useResource(query.id ? path`workflows/${query.id}` : "");
  if (!query.id || workflow.error?.status === 404) {
    return html`<${PageHeader} title="Workflow not found" subtitle="Its retention period ended, or it was never submitted." />`;
  }
  return loaded(workflow, (data) => html`<${WorkflowDetails} key=${data.id} workflow=${data} info=${info} query=${query} />`);
}
