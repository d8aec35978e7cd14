// Actions on many jobs: they count, ask, show progress and can be stopped.
import { path, request, requestLines } from "../lib/api.js";
import { capitalize, number, plural } from "../lib/format.js";
import { stateLabel } from "../lib/job.js";
import { thisVisit } from "../lib/router.js";
import { Store } from "../lib/store.js";
import { html } from "../lib/view.js";
import { confirmed, openDialog } from "./dialog.js";

/** @import { ActionReport } from "../lib/types.js" */

/**
 * @typedef {{url: string, body: object}} Step one request
 * @typedef {object} Bulk
 * @property {Step[]} steps
 * @property {string} verb such as "Retry"
 * @property {string} past such as "Retried"
 * @property {string} effect
 * @property {string} [noun] "job" by default
 * @property {string} [process]
 */

/** The routes for dead letters report count, and the others done. */
const doneOf = (/** @type {ActionReport} */ report) => report.done ?? report.count ?? 0;

/** @type {(reports: ActionReport[], count: (report: ActionReport) => number | undefined) => number} */
const total = (reports, count) => reports.reduce((n, report) => n + (count(report) ?? 0), 0);

/**
 * Counts the jobs, asks, and runs the steps in order. It returns the result as a message.
 * @param {Bulk} bulk
 */
export async function runBulk(bulk) {
  const { verb, noun = "job" } = bulk;
  /** @type {ActionReport[]} */
  const counts = [];
  const visit = thisVisit();
  for (const { url, body } of bulk.steps) counts.push(await request("POST", url, { ...body, dry_run: true }));
  if (visit.aborted) return;
  // The limit spares jobs that arrive while the dialog is open.
  const steps = bulk.steps.flatMap(({ url, body }, i) => {
    if (counts[i].incomplete) return { url, body };
    return doneOf(counts[i]) ? { url, body: { ...body, limit: doneOf(counts[i]) } } : [];
  });
  if (!steps.length) return `Nothing to ${verb.toLowerCase()}.${detailOf(counts)}`;
  const count = total(counts, doneOf);
  const title = `${verb} ${counts.some((c) => c.incomplete) ? "at least " : ""}${plural(count, noun)}${bulk.process ? ` of ${bulk.process}` : ""}`;
  const skipped = total(counts, (c) => c.skipped) + total(counts, (c) => c.failed);
  const leftOut = skipped ? ` ${number(skipped)} will be skipped.${detailOf(counts)}` : "";
  if (await confirmed(`${title}?`, byState(counts) + bulk.effect + leftOut, verb)) return execute({ ...bulk, steps }, title, count);
}

/** @param {ActionReport[]} counts */
function byState(counts) {
  if (counts.some((c) => doneOf(c) && !c.states)) return "";
  const states = [...new Set(counts.flatMap((c) => Object.keys(c.states ?? {})))];
  return `${states.map((state) => `${number(total(counts, (c) => c.states?.[state]))} ${stateLabel(state).toLowerCase()}`).join(", ")}. `;
}

/** @param {ActionReport[]} reports */
function detailOf(reports) {
  const detail = reports.find((r) => r.detail)?.detail;
  return detail ? ` First reason: ${detail}` : "";
}

/**
 * @param {Bulk} bulk
 * @param {string} title
 * @param {number} count
 */
async function execute({ steps, past, noun = "job" }, title, count) {
  const abort = new AbortController();
  /** @type {ActionReport[]} */
  const reports = [];
  const progress = new Store(0);
  const done = () => plural(total(reports, doneOf), noun);
  const dialog = openDialog(title, html`<${Progress} progress=${progress} count=${count} />`);
  dialog.closed.then(() => abort.abort());
  try {
    for (const [i, { url, body }] of steps.entries()) {
      await requestLines(url, body, abort.signal, (/** @type {ActionReport} */ report) => {
        reports[i] = report;
        progress.set(total(reports, doneOf));
      });
    }
  } catch (cause) {
    if (abort.signal.aborted) return `Stopped after at least ${done()} of ${number(count)}. The batch that had started still finishes.`;
    if (!reports.length) throw cause;
    throw new Error(`Stopped after at least ${done()}: ${/** @type {Error} */ (cause).message}`, { cause });
  } finally {
    dialog.close();
  }
  const [skipped, failed, left] = [total(reports, (r) => r.skipped), total(reports, (r) => r.failed), total(reports, (r) => r.left)];
  const notes = [skipped && `Skipped ${number(skipped)}.`, failed && `Failed on ${number(failed)}.`, left && `The broker still reports ${number(left)}.`];
  const kept = reports.flatMap((r) => r.kept ?? []).map((note) => `${capitalize(note)}.`);
  const text = [`${past} ${done()}.`, ...notes, ...kept].filter(Boolean).join(" ") + detailOf(reports);
  if (failed) throw new Error(text);
  return text;
}

/** @param {{progress: Store<number>, count: number}} props Closing its dialog stops the action. */
function Progress({ progress, count }) {
  const done = progress.use();
  return html`
    <progress class="wide" aria-label="Progress" max=${Math.max(count, done)} value=${done} />
    <form method="dialog" class="row spread">
      <span>${number(done)} of ${number(count)} done</span>
      <button autofocus>Stop</button>
    </form>`;
}

/** @param {string} process */
export const emptyQueue = (process) => runBulk({
  steps: [{ url: path`processes/${process}/empty`, body: {} }], verb: "Delete", past: "Deleted", noun: "waiting job", process,
  effect: "Ready, delayed and retrying jobs are deleted permanently. Jobs that a worker holds and dead letters stay.",
});
