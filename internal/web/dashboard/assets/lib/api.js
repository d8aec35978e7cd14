// The REST client. The token travels in a header, so other sites have no cookie to abuse.
import { parseReply, requestText } from "./json.js";
import { renewSession } from "./proxy.js";
import { Store } from "./store.js";

/** @import { Access, Info } from "./types.js" */

const tokenKey = `consumer.token:${location.pathname}`;
// Set when a program's own middleware asks for the token. Otherwise Authorization stays free for a proxy's login.
const bearerKey = `consumer.bearer:${location.pathname}`;

/** Whether the server has asked for a token. */
export const signedOut = new Store(false);

/** Counts the changes of the token or its rights. Nothing that one session has loaded or opened outlasts it. */
export const session = new Store(0);

export const endSession = () => session.set(session.value + 1);

/** What the token may do, once that is known. */
export const rights = new Store(/** @type {Access | undefined} */ (undefined));

export const hasToken = () => sessionStorage.getItem(tokenKey) != null;

/** @param {Access} access */
export const canRead = ({ scopes }) => scopes.includes("read") || scopes.includes("operate") || scopes.includes("support");

/** @param {Access} [access] */
export const hidesContents = (access) => Boolean(access?.scopes.includes("support"));

/** @param {string} token */
export async function signIn(token) {
  sessionStorage.setItem(tokenKey, token);
  /** @type {Info} */
  const { access } = await request("GET", "info");
  if (!canRead(access)) {
    signOut();
    throw new ApiError(403, `The token ${access.token} lacks the scope read, which the dashboard needs.`);
  }
  signedOut.set(false);
}

/** Takes the token from a sign-in link, and removes it from the address bar. */
export function followSignInLink() {
  const token = /^#token=(.+)/.exec(location.hash)?.[1];
  if (!token) return;
  sessionStorage.setItem(tokenKey, token);
  history.replaceState(null, "", "#/");
  signedOut.set(false);
  endSession();
}

export function signOut() {
  sessionStorage.removeItem(tokenKey);
  signedOut.set(true);
  endSession();
}

/** A failed request. The status is 0 when the server did not answer. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/**
 * A template tag that escapes each value as one path segment.
 * @param {TemplateStringsArray} parts
 * @param {string[]} values
 */
export function path(parts, ...values) {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

/**
 * Moves an id to the query if it has a slash, which a proxy may decode and normalise, or if it is
 * "." or "..", which the browser would remove from the path.
 * @param {string} url relative to api/v1/
 */
function proxySafe(url) {
  const match = /^(jobs|workflows|processes\/[^/]+\/dead-letters)\/([^/?]*%2F[^/?]*|\.\.?(?![^/?]))(.*)/.exec(url);
  if (!match) return `api/v1/${url}`;
  const [, route, id, rest] = match;
  return `api/v1/${route}/-${rest}${rest.includes("?") ? "&" : "?"}id=${id}`;
}

/**
 * @param {string} [method]
 * @returns {never}
 */
function noAnswer(method = "GET") {
  throw new ApiError(0, method === "GET" ? "The server cannot be reached." : "The server has not answered. Check whether the action has had its effect.");
}

/**
 * @param {string} url relative to api/v1/
 * @param {RequestInit & {headers?: Record<string, string>}} init
 */
async function send(url, init) {
  const headers = new Headers(init.headers);
  if (init.body) headers.set("Content-Type", "application/json");
  const token = sessionStorage.getItem(tokenKey);
  if (token) {
    const bytes = String.fromCharCode(...new TextEncoder().encode(token)); // header values are bytes
    headers.set("X-Consumer-Token", bytes);
    if (sessionStorage.getItem(bearerKey)) headers.set("Authorization", `Bearer ${bytes}`);
  }
  headers.set("X-Consumer-Origin", location.origin);
  const response = await fetch(proxySafe(url), { ...init, headers, redirect: "manual" }).catch(() => noAnswer(init.method));
  const isSigningIn = await renewSession(response);
  if (isSigningIn || response.type === "opaqueredirect") throw new ApiError(0, "A proxy asks you to sign in again. Reload the page.");
  if (response.ok) return response;
  const challenge = response.headers.get("WWW-Authenticate") ?? "";
  if (response.status === 401 || challenge) {
    if (response.status === 401 && !/^basic/i.test(challenge)) sessionStorage.setItem(bearerKey, "true");
    if (token === sessionStorage.getItem(tokenKey)) signOut(); // not for a late reply to an earlier token
    throw new ApiError(401, "Sign in again.");
  }
  /** @type {{detail?: string}} */
  const problem = await response.json().catch(() => ({}));
  throw new ApiError(response.status, problem.detail ?? `The server answered ${response.status}.`);
}

/**
 * Sends a request and returns the JSON response. It throws an ApiError.
 * @param {string} method
 * @param {string} url relative to api/v1/
 * @param {object} [body]
 * @param {AbortSignal} [signal]
 */
export async function request(method, url, body, signal) {
  const response = await send(url, { method, body: body && requestText(body), signal });
  return parseReply((await response.text().catch(() => noAnswer(method))) || "null");
}

/**
 * Posts a bulk action and passes on each line of its progress. It throws if the action ends early.
 * @param {string} url relative to api/v1/
 * @param {object} body
 * @param {AbortSignal} signal stops the action
 * @param {(line: any) => void} onLine
 */
export async function requestLines(url, body, signal, onLine) {
  const ndjson = "application/x-ndjson";
  const response = await send(url, { method: "POST", body: requestText(body), signal, headers: { Accept: `${ndjson}, application/json` } });
  if (!response.headers.get("Content-Type")?.startsWith(ndjson)) return onLine(await response.json());
  /** @type {{finished?: boolean, error?: string}} */
  let last = {};
  await readLines(response, (line) => onLine((last = JSON.parse(line))));
  if (last.error || !last.finished) throw new ApiError(0, last.error ?? "The connection was lost.");
}

/** @type {(response: Response, onLine: (line: string) => unknown) => Promise<void>} */
const readLines = async (response, onLine) => {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let partial = "";
  while (reader) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (partial + value).split("\n");
    partial = lines.pop() ?? "";
    for (const line of lines) if (line) onLine(line);
  }
};
