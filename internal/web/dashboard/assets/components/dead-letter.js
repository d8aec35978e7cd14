// One dead letter: the dialog that shows it, and the form that edits and replays it.
import { path, request } from "../lib/api.js";
import { absolute } from "../lib/format.js";
import { useResource } from "../lib/resource.js";
import { link, thisVisit, withQuery } from "../lib/router.js";
import { html } from "../lib/view.js";
import { openDialog } from "./dialog.js";
import { Alert, Facts, isHidden, Json, loaded, Payload } from "./display.js";
import { JsonField, openForm, parseField } from "./form.js";

/** @import { Resource } from "../lib/resource.js" */
/** @import { DeadLetter, Info, Page } from "../lib/types.js" */

/**
 * An id can die several times. The scope support gets no ref, and so has only the time.
 * @type {(process: string, entry: DeadLetter) => string}
 */
const entryURL = (process, { id, ref, at }) => withQuery(path`processes/${process}/dead-letters/${id}`, ref ? { ref } : { at: String(at) });

/** @param {DeadLetter} entry */
const isEditable = (entry) => entry.payload_text !== undefined && !entry.unreadable && entry.type !== "(undecoded)";

/** @type {(process: string, entry: DeadLetter) => void} */
const editPayload = (process, { id, ref, payload_text }) => openForm({
  title: "Edit and replay",
  label: "Replay",
  fields: html`
    <p class="muted">The job keeps its id and gets a fresh attempt budget. The old payload is not kept.</p>
    <${JsonField} name="payload" label="Payload" rows=${12} text=${payload_text} />`,
  async submit({ payload }) {
    await request("POST", path`processes/${process}/dead-letters/${id}/replay`, { ref, payload: parseField(payload, "payload") });
    return "Replayed the job with the new payload.";
  },
});

/**
 * Opens the form for the letter of a dead job's latest failure.
 * @param {{id: string, process: string}} job
 */
export async function editDeadJob({ id, process }) {
  const visit = thisVisit();
  /** @type {Page<DeadLetter>} */
  const { items } = await request("GET", withQuery(path`processes/${process}/dead-letters`, { id, limit: "1000" }));
  const latest = items.at(-1);
  if (!latest) throw new Error(`Process ${process} has no dead letter of this job, so there is nothing to edit.`);
  /** @type {DeadLetter} */
  const entry = await request("GET", entryURL(process, latest));
  if (!isEditable(entry)) throw new Error(`The dead letter cannot be edited: ${entry.unreadable ?? "its message was not decoded"}.`);
  if (!visit.aborted) editPayload(process, entry);
}

/** @param {string} text */
const decodeBase64 = (text) => new TextDecoder().decode(Uint8Array.from(atob(text), (c) => c.charCodeAt(0)));

/** @param {DeadLetter} entry */
function content({ job, raw = "" }) {
  if (!job || job.text === "null") return html`<h3>Raw message</h3><pre tabindex="0">${decodeBase64(raw)}</pre>`;
  const { payload } = job.members();
  return html`
    <h3>Payload</h3><${Payload} payload=${payload} />
    ${!isHidden(payload) && html`<details><summary>The whole job</summary><${Json} value=${job} /></details>`}`;
}

/** @param {{info: Info, process: string, entry: DeadLetter, close: () => void}} props */
function Details({ info, process, entry, close }) {
  /** @type {Resource<DeadLetter>} */
  const detail = useResource(entryURL(process, entry), { everyMs: Infinity }); // a letter never changes
  /** @param {DeadLetter} e */
  function edit(e) {
    close();
    editPayload(process, e);
  }
  return loaded(detail, (e) => html`
    ${e.unreadable && html`<${Alert} title="Cannot be replayed.">${e.unreadable}<//>`}
    <${Facts} facts=${{
      Type: e.type || undefined, Reason: e.reason, Id: html`<code>${e.id}</code>`, Failed: e.at ? absolute(new Date(e.at * 1000)) : undefined,
      History: info.tracking && e.type ? html`<a href=${link("job", { id: e.id, process })}>Attempts and log</a>` : undefined,
    }} />
    <h3>Error</h3>
    <pre class="error" tabindex="0">${e.error}</pre>
    ${content(e)}
    ${!info.read_only && isEditable(e) && html`<div class="row end"><button onClick=${() => edit(e)}>Edit payload</button></div>`}`);
}

/** @type {(info: Info, process: string, entry: DeadLetter) => void} */
export const showDeadLetter = (info, process, entry) => {
  const dialog = openDialog("Dead letter", html`<${Details} ...${{ info, process, entry }} close=${() => dialog.close()} />`);
};
