import { html } from "../lib/view.js";

const circle = "M12 3a9 9 0 1 0 0 18a9 9 0 1 0 0-18";
const outlines = {
  overview: "M4 20V12M10 20V4M16 20V9M22 20H2",
  jobs: "M9 6h12M9 12h12M9 18h12M3 6h2M3 12h2M3 18h2",
  workflows: "M2 9.5h5v5H2zM15 4.5h5v5h-5zM15 14.5h5v5h-5zM7 12h4M15 7h-4v10h4",
  dead: "M3 5h18v4H3zM5 9v11h14V9M10 13h4",
  processes: "M3 4h18v7H3zM3 14h18v7H3zM7 7.5h1M7 17.5h1",
  schedules: `${circle}M12 7v5l3 3`,
  failures: `${circle}M9 9l6 6M15 9l-6 6`,
  history: "M3 4v16h18M7 15l4-5l3 3l6-7",
  hosts: "M3 4h18v12H3zM8 20h8M12 16v4",
  audit: "M5 3h14v18H5zM9 8h6M9 12h6M9 16h3",
  info: `${circle}M12 11v5M12 8v.1`,
  theme: `${circle}v18M12 8h5M12 12h7M12 16h5`,
  signOut: "M10 4H4v16h6M10 12h11M17 8l4 4l-4 4",
  warning: "M12 4L2 20h20zM12 10v4M12 17v.1",
  check: `${circle}M8 12l3 3l5-6`,
};

/** @typedef {keyof typeof outlines} IconName */

/** @param {{name: IconName}} props */
export function Icon({ name }) {
  return html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d=${outlines[name]} /></svg>`;
}
