// The key API. Keys always travel in the query: browsers and proxies rewrite "..", "//" and %2F in a path.

import { ApiError, getJson, request, statusOf, withNodeNames } from "../api.js";
import { encodeUtf8, keyOfJson, showKey } from "../bytes.js";
import { lockedKeyOf, lockOf } from "./file_lock.js";
import { queueOf } from "./queue_keys.js";

export const MAX_KEY_BYTES = 480;
export const MAX_VALUE_BYTES = 16 * 1024 * 1024;
const UNTYPED = "application/octet-stream";
const SEPARATOR = /[/:]/;
/** The most that a scan returns. */
const KEYS_PER_REQUEST = 1000;

/** @typedef {{value: Uint8Array, etag: string, type: string, ttlMs: number, lease: string, shard: string}} StoredRecord No type or lease: "". No TTL: 0. */
/** @typedef {{key: Key, isFolder: boolean, ttlMs?: number, bytes?: number, keys?: number, quota?: Quota}} Entry */
/** @typedef {{delimiter?: string, start?: Key, cursor?: string}} ListPosition Where a listing continues. */

/**
 * The prefixes that the user may access in this way.
 * @param {Account} account
 * @param {"read" | "write"} access
 * @returns {Key[]}
 */
export function grantedPrefixes({ role, grants }, access) {
  if (role === "admin") return [""];
  return grants.filter((grant) => access === "read" || grant.access === "write").map((grant) => keyOfJson(grant.prefix, grant.prefix_b64));
}

/**
 * Whether a grant covers the key, or all keys with this prefix.
 * @param {Account} account @param {"read" | "write"} access @param {Key} key
 */
export const isGranted = (account, access, key) => grantedPrefixes(account, access).some((granted) => key.startsWith(granted));

/**
 * Undefined if the key does not exist.
 * @param {Key} key
 * @param {StoredRecord} [known] Its value is not transferred again.
 * @returns {Promise<StoredRecord | undefined>}
 */
export async function readRecord(key, known) {
  try {
    const response = await request("GET", "get", { key, forward: "true" }, { headers: known && { "If-None-Match": known.etag } });
    const header = (/** @type {string} */ name) => response.headers.get(name) ?? "";
    if (known && response.status === 304) return { ...known, ttlMs: Number(header("X-TTL-Ms")), shard: header("X-Shard") };
    return {
      value: new Uint8Array(await response.arrayBuffer()),
      etag: header("ETag").replace(/^W\//, ""), // a proxy that compresses makes the tag weak
      type: header("Content-Type") === UNTYPED ? "" : header("Content-Type"),
      ttlMs: Number(header("X-TTL-Ms")),
      lease: header("X-Lease"),
      shard: header("X-Shard"),
    };
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw error;
  }
}

/**
 * As readRecord(), for a key that is probably missing. It asks in a batch first, because browsers log each 404 as an error.
 * @param {Key} key
 */
export async function readIfPresent(key) {
  const check = await runBatch([{ op: "check", key_b64: btoa(key), if_none_match: "*" }]).catch(() => undefined); // the read explains a failure
  return check?.[0].status === 200 ? undefined : readRecord(key);
}

/**
 * @param {object[]} operations @param {AbortSignal} [signal]
 * @returns {Promise<{status: number, error: {message: string}}[]>}
 */
async function runBatch(operations, signal) {
  return (await (await request("POST", "v1/batch", {}, { body: encodeUtf8(JSON.stringify({ operations })), signal })).json()).results;
}

/**
 * Fails with status 412 unless the key has the version `etag` or, without one, is missing.
 * @param {Key} key @param {{value: Uint8Array, type: string, ttl: string, etag?: string}} write
 */
export async function writeRecord(key, { value, type, ttl, etag }) {
  const queue = queueOf(key);
  if (queue) throw new Error(`This key would belong to the queue ${showKey(queue.name)}, whose keys are read-only here.`);
  if (/^\s*(application\/x-www-form-urlencoded|multipart\/form-data)/i.test(type)) {
    throw new Error("The node reads this content type as a form. Choose another one.");
  }
  if (!/^[ -~]*$/.test(type)) throw new Error("A content type must be ASCII, such as text/plain.");
  /** @type {Record<string, string>} */
  const headers = { "Content-Type": type || UNTYPED };
  headers[etag ? "If-Match" : "If-None-Match"] = etag ?? "*";
  await request("POST", "set", { key, ttl, forward: "true" }, { headers, body: value });
}

/**
 * Fails with status 412 unless the key has this version.
 * @param {Key} key
 * @param {string} etag
 */
export async function deleteRecord(key, etag) {
  await request("DELETE", "delete", { key, forward: "true" }, { headers: { "If-Match": etag } });
}

/**
 * The folder of a key: up to the first separator after the prefix. Undefined if there is none.
 * @param {Key} key @param {Key} prefix
 */
function folderOf(key, prefix) {
  const at = key.slice(prefix.length).search(SEPARATOR);
  return at < 0 ? undefined : key.slice(0, prefix.length + at + 1);
}

/**
 * The first key after all those in a folder.
 * @param {Key} folder
 */
const behind = (folder) => folder.slice(0, -1) + String.fromCharCode(folder.charCodeAt(folder.length - 1) + 1);

/**
 * Up to `limit` entries. There are more only if the result has `next`.
 *
 * A scan groups keys by one separator, so the other one is applied here. If a page ends inside such a folder,
 * the next one starts behind the folder, and groups by that separator.
 * @param {{prefix: Key, limit: number, byFolder?: boolean, from?: ListPosition}} page
 * @param {AbortSignal} signal
 */
export async function listKeys({ prefix, limit, byFolder, from }, signal) {
  /** @type {Entry[]} */
  const entries = [];
  /** @type {ListPosition | undefined} */
  let next = from ?? { delimiter: byFolder ? "/" : undefined };
  while (next && entries.length < limit) {
    /** @type {{items: any[], cursor?: string}} */
    const page = await getJson("v1/kv", { prefix, ...next, sizes: "true", limit: String(limit - entries.length) }, signal);
    /** @type {Key | undefined} */
    let folder;
    for (const item of page.items) {
      const key = keyOfJson(item.key ?? item.prefix, item.key_b64 ?? item.prefix_b64);
      folder = byFolder ? folderOf(key, prefix) : undefined;
      const locked = folder && lockedKeyOf(folder); // the braces of a lock may have a separator
      if (!folder) entries.push({ key, isFolder: false, ttlMs: item.ttl_ms, bytes: item.size });
      else if (locked) entries.push({ key: lockOf(locked), isFolder: false });
      else if (folder !== entries.at(-1)?.key) entries.push({ key: folder, isFolder: true });
    }
    if (!page.cursor) next = undefined;
    else if (!folder || folder.at(-1) === next.delimiter) next = { ...next, cursor: page.cursor };
    else next = { delimiter: folder.at(-1), start: behind(folder) };
  }
  return { entries, next };
}

/**
 * Yields all keys with a prefix, a page at a time. In place of a queue's keys, it has the queue's name.
 * @param {Key} prefix @param {AbortSignal} signal
 */
export async function* keysBesideQueues(prefix, signal) {
  /** @type {ListPosition | undefined} */
  let next = {};
  while (next) {
    /** @type {{items: {key?: string, key_b64?: string}[], cursor?: string}} */
    const { items, cursor } = await getJson("v1/kv", { prefix, ...next, keys_only: "true", limit: String(KEYS_PER_REQUEST) }, signal);
    const all = items.map((item) => keyOfJson(item.key, item.key_b64));
    yield { keys: all.filter((key) => !queueOf(key)), queues: all.flatMap((key) => queueOf(key)?.name ?? []) };
    const last = queueOf(all.at(-1) ?? "");
    next = !cursor ? undefined : last ? { start: behind(last.base) } : { ...next, cursor };
  }
}

/**
 * Not atomic. Returns how many it has deleted, and the first failure.
 * @param {Key[]} keys One page of them. @param {AbortSignal} signal
 */
export async function deleteKeys(keys, signal) {
  const results = keys.length === 0 ? [] : await runBatch(keys.map((key) => ({ op: "delete", key_b64: btoa(key) })), signal);
  const failed = results.find(({ status }) => status !== 200 && status !== 404);
  return { count: results.filter(({ status }) => status === 200).length, failure: failed && new ApiError(failed.status, withNodeNames(failed.error.message)) };
}
