// Routes live in the URL fragment, so the dashboard works under any path prefix.
import { followSignInLink, session } from "./api.js";
import { restoreRoute } from "./proxy.js";
import { Store } from "./store.js";

/** @typedef {Record<string, string | undefined>} Query */

function current() {
  const [page, search] = location.hash.replace(/^#\/?/, "").split("?");
  return { page, query: /** @type {Query} */ (Object.fromEntries(new URLSearchParams(search))) };
}

followSignInLink();
restoreRoute();
export const route = new Store(current());
addEventListener("hashchange", () => {
  followSignInLink(); // a link that is opened in the dashboard's own tab loads no page
  route.set(current());
});

let visit = new AbortController();
for (const store of [route, session]) {
  store.subscribe(() => {
    visit.abort();
    visit = new AbortController();
  });
}

/** Returns a signal that aborts when the user leaves the present page, or the session ends. */
export const thisVisit = () => visit.signal;

/**
 * Appends the non-empty values of a query to a path.
 * @param {string} path
 * @param {Query} query
 */
export function withQuery(path, query) {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) if (value) search.set(name, value);
  return search.size ? `${path}?${search}` : path;
}

/** @type {(page: string, query?: Query) => string} */
export const link = (page, query = {}) => withQuery(`#/${page}`, query);

/** @type {(page: string, query?: Query) => void} */
export const navigate = (page, query) => location.assign(link(page, query));
