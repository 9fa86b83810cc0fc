// Requests to the node that served the page. All URLs are relative, so a proxy may add a path prefix.

import { queryOf } from "./bytes.js";
import { capitalized } from "./format.js";
import { getToken } from "./token.js";

const BASE = new URL("..", location.href);
/** Longer than any wait on the node. Covers the response's head only, so streams and large values may take longer. */
const TIMEOUT_MS = 30_000;
/** A request's body adds to its timeout at this rate, 256 kbit/s. */
const SLOWEST_UPLOAD_BYTES_PER_MS = 32;

/** What heartbeat.js has learned about the cluster, for messages. */
export const site = {
  /** @type {Topology["nodes"]} */
  nodes: [],
  /** @type {string | undefined} The node that serves the page. */
  nodeName: undefined,
  silence: () => `${site.nodeName ? `Node ${site.nodeName}` : `The node at ${location.host}`} does not answer.`,
};

/** @type {Set<AbortController>} */
const unanswered = new Set();

/** Makes all requests fail that wait for a response. */
export const abortRequests = () => unanswered.forEach((request) => request.abort());

export class ApiError extends Error {
  /** @param {number} status 0 if there was no response. @param {string} message @param {Headers} [headers] */
  constructor(status, message, headers) {
    super(message);
    this.status = status;
    this.isInProgress = !!headers?.has("X-In-Progress");
    this.shard = headers?.get("X-Shard");
  }
}

/** Fires "unauthenticated" when the node rejects the token. */
export const session = new EventTarget();

const signIn = new AbortController();
/** Once it is aborted, the page shows only the sign-in form until it is loaded again. */
export const signedOut = signIn.signal;

/** @param {() => void} cleanUp */
export const onSignOut = (cleanUp) => signedOut.addEventListener("abort", cleanUp, { once: true });

/** Ends all requests, also those that are receiving a body, and refuses new ones. */
export function endSession() {
  site.nodes = [];
  site.nodeName = undefined;
  signIn.abort();
}

/** @param {string} method */
const noAnswer = (method) => new ApiError(0, site.silence() + (method === "GET" ? "" : " The change may or may not have been made."));

/**
 * A node knows its peers by their addresses, and a user by their names.
 * @param {string} message
 */
export const withNodeNames = (message) => site.nodes.reduce((text, { name, rpc }) => text.replace(` ${rpc}`, () => ` node ${name} at ${rpc}`), message);

/** @param {string} method @param {Response} response */
async function errorOf(method, response) {
  const { status, headers } = response;
  const body = await response.json().catch(() => undefined); // a proxy's errors are not JSON
  if (!body?.error && [502, 503, 504].includes(status)) return noAnswer(method);
  let message = body?.error?.message ?? `HTTP ${status} ${response.statusText}`.trim();
  if (status === 503 || status === 504) {
    message = withNodeNames(message);
    if (headers.has("X-Shard")) message = `Shard ${headers.get("X-Shard")} is unavailable: ${message}`;
    if (headers.has("X-Shard") && status === 503 && method !== "GET") message += ". Nothing was changed";
  }
  return new ApiError(status, message, headers);
}

/**
 * Throws ApiError unless the status is 2xx or 304.
 * @param {string} method
 * @param {string} path Without a leading slash.
 * @param {Query} query
 * @param {{headers?: Record<string, string>, body?: Uint8Array, signal?: AbortSignal, newToken?: string, isSearch?: boolean}} options
 *   Only a request with `newToken` is sent after a sign-out. A search takes as long as its queue needs, while the node's heartbeat lasts.
 */
export async function request(method, path, query = {}, { headers = {}, body, signal, newToken, isSearch } = {}) {
  const ended = AbortSignal.any([signal ?? [], newToken ? [] : signedOut].flat());
  ended.throwIfAborted();
  const url = new URL(path, BASE);
  url.search = queryOf(query);
  const token = newToken ?? getToken();
  const cancel = new AbortController();
  unanswered.add(cancel);
  const timer = isSearch ? undefined : setTimeout(() => cancel.abort(), TIMEOUT_MS + (body?.length ?? 0) / SLOWEST_UPLOAD_BYTES_PER_MS);
  const response = await fetch(url, {
    method,
    headers: { "X-Same-Origin": "1", ...(token && { Authorization: `Bearer ${token}` }), ...headers },
    body: body && new Blob([/** @type {BlobPart} */ (body)]),
    cache: "no-store",
    signal: AbortSignal.any([cancel.signal, ended]),
  }).catch(() => undefined);
  clearTimeout(timer);
  unanswered.delete(cancel);
  ended.throwIfAborted();
  if (!response) throw noAnswer(method);
  if (response.status === 401 && !newToken) session.dispatchEvent(new Event("unauthenticated"));
  if (!response.ok && response.status !== 304) throw await errorOf(method, response);
  return response;
}

/** @param {string} path @param {Query} query @param {AbortSignal} [signal] */
export async function getJson(path, query = {}, signal) {
  return (await request("GET", path, query, { signal })).json();
}

/**
 * Repeats a request as long as it returns a cursor, and sums one field of the answers.
 * @param {string} method @param {string} path @param {Query} query @param {string} field
 * @param {AbortSignal} signal @param {(soFar: number) => void} onProgress
 */
export async function sweep(method, path, query, field, signal, onProgress) {
  let sum = 0;
  let cursor = query.cursor;
  do {
    const part = await (await request(method, path, { ...query, cursor }, { signal })).json();
    sum += part[field];
    cursor = part.cursor;
    onProgress(sum);
  } while (cursor);
  return sum;
}

/** @param {unknown} error */
export const statusOf = (error) => (error instanceof ApiError ? error.status : undefined);

/**
 * The error as a sentence.
 * @param {unknown} error
 */
export function messageOf(error) {
  const text = error instanceof Error ? error.message : String(error);
  return capitalized(text) + (text.endsWith(".") ? "" : ".");
}

/** @param {number} ms @returns {Promise<void>} */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
