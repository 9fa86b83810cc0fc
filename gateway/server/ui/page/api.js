// Requests to the node that served the page. All URLs are relative, so a proxy may add a path prefix.

import { queryOf } from "./bytes.js";

const BASE = new URL("..", location.href);
const TOKEN_ITEM = `distrikv token ${BASE.pathname}`;
/** Longer than any wait on the node. Covers the response's head only, so streams and large values may take longer. */
const TIMEOUT_MS = 30_000;

export class ApiError extends Error {
  /** @param {number} status 0 if there was no response. @param {string} message */
  constructor(status, message, isInProgress = false) {
    super(message);
    this.status = status;
    this.isInProgress = isInProgress;
  }
}

/** Fires "unauthenticated" when the node rejects the token. */
export const session = new EventTarget();

/**
 * Keeps the token until the tab closes.
 * @param {string | null} token
 */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_ITEM);
  else sessionStorage.setItem(TOKEN_ITEM, token);
}

/** @param {Response} response */
async function errorOf(response) {
  const body = await response.json().catch(() => undefined); // a proxy's errors are not JSON
  const message = body?.error?.message ?? `HTTP ${response.status} ${response.statusText}`.trim();
  return new ApiError(response.status, message, response.headers.has('X-In-Progress'));
}

/**
 * Throws ApiError unless the status is 2xx.
 * @param {string} method
 * @param {string} path Without a leading slash.
 * @param {Query} query
 * @param {{headers?: Record<string, string>, body?: Uint8Array, signal?: AbortSignal}} options
 */
export async function request(method, path, query = {}, { headers = {}, body, signal } = {}) {
  signal?.throwIfAborted();
  const url = new URL(path, BASE);
  url.search = queryOf(query);
  const token = sessionStorage.getItem(TOKEN_ITEM);
  const cancel = new AbortController();
  signal?.addEventListener("abort", () => cancel.abort(), { once: true });
  const timer = body ? undefined : setTimeout(() => cancel.abort(), TIMEOUT_MS);
  const response = await fetch(url, {
    method,
    headers: { "X-Same-Origin": "1", ...(token && { Authorization: `Bearer ${token}` }), ...headers },
    body: body && new Blob([/** @type {BlobPart} */ (body)]),
    cache: "no-store",
    signal: cancel.signal,
  }).catch(() => undefined);
  clearTimeout(timer);
  signal?.throwIfAborted();
  if (!response) {
    throw new ApiError(0, `The node does not answer.${method === "GET" ? "" : " The change may or may not have been made."}`);
  }
  if (response.status === 401) session.dispatchEvent(new Event("unauthenticated"));
  if (!response.ok) throw await errorOf(response);
  return response;
}

/** @param {string} path @param {Query} query @param {AbortSignal} [signal] */
export async function getJson(path, query = {}, signal) {
  return (await request("GET", path, query, { signal })).json();
}

/** @param {unknown} error */
export const statusOf = (error) => (error instanceof ApiError ? error.status : undefined);

/**
 * The error as a sentence.
 * @param {unknown} error
 */
export function messageOf(error) {
  const text = error instanceof Error ? error.message : String(error);
  return text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : ".");
}

/** @param {number} ms @returns {Promise<void>} */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
