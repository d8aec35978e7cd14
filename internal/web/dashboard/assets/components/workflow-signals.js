// The steps of a workflow that wait for a signal, and the buttons that send one.
import { path, request } from "../lib/api.js";
import { number } from "../lib/format.js";
import { withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";
import { useSteps } from "../lib/workflow.js";
import { Card, loaded, Time } from "./display.js";
import { JsonField, openForm, parseField } from "./form.js";
import { table } from "./table.js";
import { StepLink } from "./workflow-steps.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { Step, StepList, Workflow } from "../lib/types.js" */
/** @import { Column } from "./table.js" */

const shownSteps = 25;

/**
 * @param {string} id of the workflow
 * @param {string} step
 */
function approve(id, step) {
  openForm({
    title: `Approve ${step}`,
    label: "Approve",
    fields: html`<${JsonField} name="result" label="Result as JSON (optional)" rows=${3} placeholder="" />`,
    async submit(fields) {
      const result = fields.result.trim() ? parseField(fields.result, "result") : undefined;
      await request("POST", path`workflows/${id}/signal`, { step, result });
      return `Approved ${step}.`;
    },
  });
}

/**
 * @param {string} id of the workflow
 * @param {string} step
 */
function reject(id, step) {
  openForm({
    title: `Reject ${step}`,
    label: "Reject",
    fields: html`<label>Reason<input name="reason" required /></label>`,
    async submit({ reason }) {
      await request("POST", path`workflows/${id}/signal`, { step, reject: reason });
      return `Rejected ${step}.`;
    },
  });
}

/** @type {Column<Step>[]} */
const facts = [
  { name: "Step", kind: "title", cell: (step) => html`<${StepLink} name=${step.name} />` },
  { name: "Since", kind: "number", cell: (step) => html`<${Time} at=${step.started_at} />` },
  { name: "Times out", kind: "number", cell: (step) => (step.timeout_at ? html`<${Time} at=${step.timeout_at} />` : "With the workflow") },
];

/** @param {{workflow: Workflow, canSignal?: boolean}} props */
export function AwaitingSteps({ workflow, canSignal }) {
  /** @type {Resource<StepList>} */
  const page = useSteps(withQuery(path`workflows/${workflow.id}/steps`, { state: "awaiting", limit: String(shownSteps) }), workflow);
  /** @type {Column<Step>} */
  const buttons = {
    name: "Actions",
    kind: "buttons",
    cell: ({ name }) => html`<div class="row">
      <button class="primary" onClick=${() => approve(workflow.id, name)}>Approve</button>
      <button onClick=${() => reject(workflow.id, name)}>Reject</button>
    </div>`,
  };
  const total = workflow.counts.awaiting;
  const aside = total > shownSteps && html`<small>The first ${shownSteps} of ${number(total)}</small>`;
  return html`<div class="signals"><${Card} title="Awaiting a signal" aside=${aside}>
    ${loaded(page, ({ steps }) => table(steps, (step) => step.name, canSignal ? [...facts, buttons] : facts))}
  <//></div>`;
}
