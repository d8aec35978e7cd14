// The graph of a workflow: links placed over an SVG of arrows.
import { plural } from "../lib/format.js";
import { isGroup, layOut } from "../lib/graph-layout.js";
import { link, route } from "../lib/router.js";
import { Store } from "../lib/store.js";
import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "../lib/view.js";
import { conditions, describeCounts, presentStates, tones, typeOf } from "../lib/workflow.js";
import { Alert, Loading, Note } from "./display.js";
import { StepProgress, WorkflowState } from "./workflow-state.js";

/** @import { Box, Dagre } from "../lib/graph-layout.js" */
/** @import { Graph, GraphEdge, GraphNode, StepState } from "../lib/types.js" */

const phone = matchMedia("(width <= 760px)");
const narrow = new Store(phone.matches);
phone.addEventListener("change", () => narrow.set(phone.matches));

/**
 * A node takes the colour of the first of these states that one of its steps has.
 * @type {StepState[]}
 */
const urgency = ["failed", "running", "queued", "awaiting", "waiting", "cancelled", "succeeded", "skipped"];

/** @param {GraphNode} node */
const hasOpenFailure = ({ counts, handled = 0 }) => counts.failed > handled;

/** @param {Record<string, number>} lengths */
const inPixels = (lengths) => Object.fromEntries(Object.entries(lengths).map(([name, length]) => [name, `${length}px`]));

/** @param {{node: GraphNode, box: Box, onGroup: () => void}} props */
function NodeLink({ node, box, onGroup }) {
  const { page, query } = route.use();
  const { name, process, type, counts } = node;
  const kind = typeOf(node);
  const place = node.signal ? kind : `${type} on ${process}`;
  const state = urgency.find((s) => presentStates(counts).includes(s)) ?? "waiting";
  const isHandled = counts.failed > 0 && !hasOpenFailure(node);
  /** @param {string} subject */
  const details = (subject) => html`<small>${[conditions[node.when], subject, process].filter(Boolean).join(" · ")}</small>`;
  const shared = { class: "node", style: inPixels(box), "data-tone": isHandled ? "amber" : tones[state] };
  if (!isGroup(node)) {
    return html`<a ...${shared} href=${link(page, { ...query, step: name })} title="${name}: ${place}">
      <b>${name}</b>${details(kind)}<${WorkflowState} state=${state} handled=${isHandled} />
    </a>`;
  }
  return html`<a ...${shared} href=${link(page, { id: query.id, process, type })} title="${place}: ${describeCounts(counts, isHandled)}"
    aria-current=${query.process === process && query.type === type} onClick=${() => setTimeout(onGroup)}>
    <b>${kind}</b>${details(plural(counts.total, "step"))}<${StepProgress} counts=${counts} isHandled=${isHandled} />
  </a>`;
}

/** @param {{dagre: Dagre, nodes: GraphNode[], edges: GraphEdge[], onGroup: () => void}} props */
function Drawing({ dagre, nodes, edges, onGroup }) {
  const vertical = narrow.use();
  const shape = JSON.stringify([nodes.map((node) => [node.id, isGroup(node)]), edges]);
  const { width, height, boxes, lines } = useMemo(() => layOut(dagre, nodes, edges, vertical), [shape, vertical]);
  const failed = nodes.findIndex(hasOpenFailure);
  const frame = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => {
    const [view, box] = [/** @type {HTMLElement} */ (frame.current), boxes[Math.max(failed, 0)]];
    view.scrollTo(box.left + (box.width - view.clientWidth) / 2, box.top + (box.height - view.clientHeight) / 2);
  }, [vertical, failed < 0]);
  return html`
    <div class="graph" ref=${frame}><div style=${inPixels({ width, height })}>
      <svg width=${width} height=${height} aria-hidden="true">
        <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="5" markerHeight="5" orient=${vertical ? 90 : 0}><path d="M0 0L8 4L0 8z" /></marker>
        ${lines.map(({ path, added }) => html`<path class=${added ? "edge added" : "edge"} d=${path} marker-end="url(#arrow)" />`)}
      </svg>
      ${nodes.map((node, i) => html`<${NodeLink} key=${node.name} node=${node} box=${boxes[i]} onGroup=${onGroup} />`)}
    </div></div>
    ${lines.length < edges.length && html`<${Note} title="The graph is drawn without ${plural(edges.length - lines.length, "arrow")}.">
      Choose a step to see the steps that it needs.
    <//>`}`;
}

/** @param {{graph: Graph, onGroup: () => void}} props onGroup is called after a node with several steps was chosen. */
export function WorkflowGraph({ graph: { nodes, edges, omitted }, onGroup }) {
  const [{ dagre, failed }, setLibrary] = useState(/** @type {{dagre?: Dagre, failed?: boolean}} */ ({}));
  useEffect(() => void import("../third_party/dagre.min.js").then((dagre) => setLibrary({ dagre }), () => setLibrary({ failed: true })), []);
  if (!nodes.length) return html`<p class="muted">The workflow has no steps.</p>`;
  if (failed) return html`<${Alert} title="Could not load the layout library.">Reload the page.<//>`;
  return html`
    ${dagre ? html`<${Drawing} dagre=${dagre} nodes=${nodes} edges=${edges} onGroup=${onGroup} />` : html`<${Loading} />`}
    ${omitted && html`<${Note} title="The graph leaves out ${plural(omitted, "step")}.">The list below has all steps.<//>`}`;
}
