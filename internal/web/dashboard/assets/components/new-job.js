import { request } from "../lib/api.js";
import { priorities } from "../lib/job.js";
import { navigate } from "../lib/router.js";
import { html } from "../lib/view.js";
import { JsonField, openForm, parseField, SelectField } from "./form.js";

/** @import { Query } from "../lib/router.js" */

const maxDelaySeconds = 100 * 365 * 86_400;

/**
 * A button that opens a form for publishing a job.
 * @param {{processes: string[], tracking: boolean, filter: Query}} props The form starts with the process and the type of the filter.
 */
export function NewJob({ processes, tracking, filter }) {
  const open = () => openForm({
    title: "New job",
    label: "Publish",
    fields: html`
      <div class="columns">
        <label>Type<input name="type" required autofocus autocapitalize="off" defaultValue=${filter.type} /></label>
        <${SelectField} name="process" label="Process" options=${processes} selected=${filter.process} />
        <label>Delay in seconds<input name="delay" type="number" min="0" max=${maxDelaySeconds} placeholder="0" /></label>
        <${SelectField} name="priority" label="Priority" options=${[...priorities.values()]} selected="normal" />
      </div>
      <${JsonField} name="payload" label="Payload" />`,
    async submit({ payload, delay, ...fields }) {
      const { id, process } = await request("POST", "jobs", { ...fields, payload: parseField(payload, "payload"), delay_ms: Number(delay) * 1000 });
      if (tracking) navigate("job", { id, process });
      return `Published job ${id}.`;
    },
  });
  return html`<button class="primary" onClick=${open}>New job</button>`;
}
