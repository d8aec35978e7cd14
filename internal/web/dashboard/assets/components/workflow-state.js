// The state and progress of workflows and steps.
import { capitalize } from "../lib/format.js";
import { html } from "../lib/view.js";
import { describeCounts, presentStates, tones } from "../lib/workflow.js";
import { Badge } from "./display.js";

/** @import { StepCounts, StepState } from "../lib/types.js" */

/** @param {{state: StepState, stopping?: boolean, stalled?: string, awaiting?: number, handled?: boolean}} props */
export function WorkflowState({ state, stopping, stalled, awaiting, handled }) {
  if (stalled) return html`<${Badge} state="Stalled" tone="amber" />`;
  if (handled) return html`<${Badge} state="Failure handled" tone="amber" />`;
  if (state === "awaiting" || (awaiting && !stopping)) return html`<${Badge} state="Awaiting signal" tone=${tones.awaiting} />`;
  return stopping && state === "running" ? html`<${Badge} state="Stopping" tone="amber" />` : html`<${Badge} state=${capitalize(state)} tone=${tones[state]} />`;
}

/** @param {{counts: StepCounts, isHandled?: boolean}} props isHandled covers all failures. The text repeats the bar, so that no state depends on colour. */
export function StepProgress({ counts, isHandled }) {
  return html`<span class="step-progress">
    <span class="bar" aria-hidden="true">
      ${presentStates(counts).map((state) => html`<span key=${state} class=${state} data-tone=${isHandled && state === "failed" ? "amber" : tones[state]} style=${{ flexGrow: counts[state] }} />`)}
    </span>
    <small>${describeCounts(counts, isHandled) || "no steps"}</small>
  </span>`;
}
