export * from "./client.js";
export * from "./worker.js";
export { batch, chain, Steps } from "./workflow.js";

/** @typedef {import("./workflow.js").Step} Step */
/** @typedef {import("./workflow.js").Part} Part */
