export * from "./client.js";
export * from "./worker.js";
export { batch, chain, Steps } from "./workflow.js";
export type Step = import("./workflow.js").Step;
export type Part = import("./workflow.js").Part;
/** @typedef {import("./workflow.js").Step} Step */
/** @typedef {import("./workflow.js").Part} Part */
