// Places the nodes and edges of a workflow's graph with dagre.

/** @import { GraphEdge, GraphNode } from "./types.js" */
/** @typedef {typeof import("../third_party/dagre.min.js")} Dagre */
/** @typedef {{x: number, y: number}} Point */
/** @typedef {{left: number, top: number, width: number, height: number}} Box */
/** @typedef {{width: number, height: number, boxes: Box[], lines: {path: string, added?: boolean}[]}} Layout */

// dagre adds a hidden node for each layer that an edge crosses. Thousands of them block the page for many seconds.
const maxTotalSpan = 600;

/** @param {GraphNode} node */
export const isGroup = (node) => node.counts.total > 1;

/**
 * Returns the edges that dagre can lay out quickly: the shortest ones, and at least one into each node.
 * @param {GraphEdge[]} edges
 */
function affordable(edges) {
  /** @type {Map<number, number[]>} */
  const needs = new Map(edges.map((edge) => [edge.to, []]));
  for (const { from, to } of edges) needs.get(to)?.push(from);
  /** @type {Map<number, number>} */
  const layers = new Map();
  /** @type {(id: number) => number} */
  const layer = (id) => {
    if (!layers.has(id)) layers.set(id, 0).set(id, Math.max(-1, ...(needs.get(id) ?? []).map(layer)) + 1);
    return layers.get(id) ?? 0;
  };
  /** @param {GraphEdge} edge */
  const span = (edge) => layer(edge.to) - layer(edge.from);
  const reached = new Set();
  let total = 0;
  return edges.toSorted((a, b) => span(a) - span(b)).filter((edge) => {
    total += span(edge);
    const first = !reached.has(edge.to);
    reached.add(edge.to);
    return first || total <= maxTotalSpan;
  });
}

/**
 * Joins points with curves that start and end in the direction of the graph.
 * @type {(points: Point[], vertical: boolean) => string}
 */
const curve = (points, vertical) => points.map(({ x, y }, i) => {
  if (i === 0) return `M${x} ${y}`;
  const last = points[i - 1];
  const [midX, midY] = [(last.x + x) / 2, (last.y + y) / 2];
  return vertical ? `C${last.x} ${midY} ${x} ${midY} ${x} ${y}` : `C${midX} ${last.y} ${midX} ${y} ${x} ${y}`;
}).join("");

/**
 * The boxes are in the order of the nodes. A dense graph gets fewer lines than it has edges.
 * @param {Dagre} dagre
 * @param {GraphNode[]} nodes
 * @param {GraphEdge[]} edges
 * @param {boolean} vertical top to bottom, instead of left to right
 * @returns {Layout}
 */
export function layOut(dagre, nodes, edges, vertical) {
  const graph = new dagre.Graph();
  graph.setGraph({ rankdir: vertical ? "TB" : "LR", nodesep: 14, edgesep: 4, ranksep: vertical ? 40 : 56, marginx: 6, marginy: 18 });
  for (const node of nodes) graph.setNode(String(node.id), { width: vertical ? 160 : 196, height: isGroup(node) ? 110 : 82 });
  const drawn = affordable(edges);
  for (const { from, to } of drawn) graph.setEdge(String(from), String(to), {});
  dagre.layout(graph);

  /** @type {(id: number, side: -1 | 1) => Point} */
  const port = (id, side) => {
    const { x, y, width, height } = graph.node(String(id));
    return vertical ? { x, y: y + (side * height) / 2 } : { x: x + (side * width) / 2, y };
  };
  const { width, height } = graph.graph();
  return {
    width,
    height,
    boxes: nodes.map(({ id }) => graph.node(String(id))).map(({ x, y, width, height }) => ({ left: x - width / 2, top: y - height / 2, width, height })),
    lines: drawn.map(({ from, to, added }) => {
      // dagre's odd points lie between the layers. An edge that crosses a layer must pass all inner points to miss its nodes.
      const inner = graph.edge(String(from), String(to)).points.slice(1, -1);
      return { added, path: curve([port(from, 1), ...(inner.length > 1 ? inner : []), port(to, -1)], vertical) };
    }),
  };
}
