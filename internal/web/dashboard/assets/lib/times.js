import { Store } from "./store.js";

const key = "consumer.exactTimes";

/** Whether times are shown as dates instead of ages. A tooltip alone would need a mouse. */
export const showsExactTimes = new Store(localStorage.getItem(key) != null);

export function toggleExactTimes() {
  if (showsExactTimes.value) localStorage.removeItem(key);
  else localStorage.setItem(key, "true");
  showsExactTimes.set(!showsExactTimes.value);
}
