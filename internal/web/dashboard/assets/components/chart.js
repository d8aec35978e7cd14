// Time series, drawn by uPlot.
import { clock, duration, exactDuration, exactNumber, moment, number } from "../lib/format.js";
import { theme } from "../lib/theme.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import uPlot from "../third_party/uplot.min.js";
import { Card } from "./display.js";

/** @import { Figure } from "../lib/format.js" */
/** @typedef {{at: string}} Point */
/** @typedef {{label: string, color: string, value: (point: any) => Figure}} Series */

const minSpanSeconds = 30;

/** The seconds between two marks of an axis of durations. */
const durationSteps = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, ...[1, 2, 5, 10, 15, 30].map((min) => min * 60),
  ...[1, 2, 6, 12, 24, 120, 1200, 12_000, 120_000].map((hours) => hours * 3600)];

/** @param {string} name of a colour in base.css */
const color = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

/**
 * Returns the indexes of the values between two gaps, which no line would show.
 * @type {(plot: uPlot, series: number) => number[]}
 */
const isolated = (plot, series) =>
  [...plot.data[series]].flatMap((value, i, all) => (value != null && all[i - 1] == null && all[i + 1] == null ? i : []));

/**
 * Draws the series in the element that gets the returned ref.
 * @param {Point[]} points
 * @param {Series[]} series
 * @param {number} minTop the least upper end of the y axis
 * @param {() => Partial<uPlot.Options>} options
 */
function usePlot(points, series, minTop, options) {
  const target = useRef(/** @type {HTMLElement | null} */ (null));
  const drawn = useRef(/** @type {uPlot | null} */ (null));
  /** @returns {uPlot.AlignedData} */
  const data = () => [points.map((p) => Date.parse(p.at) / 1000), ...series.map((s) => points.map((p) => s.value(p) ?? null))];
  useLayoutEffect(() => drawn.current?.setData(data()), [points]);
  useLayoutEffect(() => {
    const element = /** @type {HTMLElement} */ (target.current);
    const size = () => ({ width: element.clientWidth, height: element.clientHeight });
    const lines = series.map((s) => ({
      stroke: color(s.color), fill: `${color(s.color)}18`, width: 1.75, paths: uPlot.paths.spline?.(),
      points: { show: false, filter: isolated, size: 5, fill: color(s.color) },
    }));
    /** @type {uPlot.Scales} */
    const scales = {
      x: { range: (plot) => timeRange(plot.data[0]) },
      y: { range: (_plot, _min, max) => [0, Math.max(minTop, max * 1.15)] },
    };
    const plot = new uPlot({ ...size(), legend: { show: false }, series: [{}, ...lines], scales, ...options() }, data(), element);
    const resize = new ResizeObserver(() => plot.setSize(size()));
    resize.observe(element);
    drawn.current = plot;
    return () => {
      drawn.current = null;
      resize.disconnect();
      plot.destroy();
    };
  }, [theme.use()]);
  return target;
}

/** @type {(times: ArrayLike<number>) => [number, number]} */
const timeRange = (times) => {
  const last = times[times.length - 1];
  return [Math.min(times[0], last - minSpanSeconds), last];
};

/** @type {(seconds: number, step: number) => string} */
const tickLabel = (seconds, step) => {
  if (step >= 86400) return new Date(seconds * 1000).toLocaleDateString("en-GB", { day: "numeric", month: "short" });
  if (step >= 12 * 3600) return moment(seconds * 1000);
  return clock(seconds * 1000).slice(0, step < 60 ? 8 : 5);
};

/**
 * The legend shows the point under the pointer, or else `summary`, or else the last point, and says which.
 * @param {{
 *   title: string, points: Point[], series: Series[], summary?: object, summaryLabel?: string, isDuration?: boolean, minTop?: number,
 * }} props
 */
export function Chart({ title, points, series, summary, summaryLabel = "Now", isDuration, minTop = 4 }) {
  const [hovered, setHovered] = useState(-1);
  const target = usePlot(points, series, minTop, () => {
    const axis = { stroke: color("muted"), font: "11px Inter, system-ui, sans-serif", ticks: { show: false } };
    return {
      cursor: { y: false, drag: { x: false } },
      hooks: { setCursor: [(plot) => setHovered(plot.cursor.idx ?? -1)] },
      axes: [
        { ...axis, size: 28, gap: 8, space: 56, grid: { show: false }, values: (_, ticks, _axis, _space, step) => ticks.map((t) => tickLabel(t, step)) },
        {
          ...axis, size: isDuration ? 60 : 48, grid: { stroke: color("border"), width: 1 }, ...(isDuration && { incrs: durationSteps }),
          values: (_, ticks) => ticks.map(isDuration ? exactDuration : exactNumber),
        },
      ],
    };
  });
  const shown = points[hovered] ?? summary ?? points.at(-1);
  const legend = html`<div class="row legend">
    <span class="muted">${points[hovered] ? moment(points[hovered].at) : summaryLabel}:</span>
    ${series.map((s) => html`<span class="dot" data-tone=${s.color}>${s.label} <b>${(isDuration ? duration : number)(shown && s.value(shown))}</b></span>`)}
  </div>`;
  return html`<${Card} title=${title} aside=${legend}>
    <div class="chart" ref=${target} role="img" aria-label="${title} over time" data-points=${points.length} />
  <//>`;
}

/** @param {{points: Point[], series: Series}} props */
export function Sparkline({ points, series }) {
  const target = usePlot(points, [series], 4, () => ({ cursor: { show: false }, axes: [{ show: false }, { show: false }], padding: [1, 0, 1, 0] }));
  return html`<div class="sparkline" ref=${target} aria-hidden="true" />`;
}
