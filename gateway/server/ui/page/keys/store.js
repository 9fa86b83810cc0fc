// The key API. Keys always travel in the query: browsers and proxies rewrite "..", "//" and %2F in a path.

import { getJson, request, statusOf } from "../api.js";
import { keyOfJson } from "../bytes.js";
import { lockedKeyOf, lockOf } from "./file_lock.js";

export const MAX_KEY_BYTES = 480;
export const MAX_VALUE_BYTES = 16 * 1024 * 1024;
const UNTYPED = "application/octet-stream";
const SEPARATOR = /[/:]/;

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
 * Undefined if the key does not exist.
 * @param {Key} key
 * @returns {Promise<StoredRecord | undefined>}
 */
export async function readRecord(key) {
  try {
    const response = await request("GET", "get", { key, forward: "true" });
    const header = (/** @type {string} */ name) => response.headers.get(name) ?? "";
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
 * Fails with status 412 unless the key has the version `etag` or, without one, is missing.
 * @param {Key} key @param {{value: Uint8Array, type: string, ttl: string, etag?: string}} write
 */
export async function writeRecord(key, { value, type, ttl, etag }) {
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
    else next = { delimiter: folder.at(-1), start: folder.slice(0, -1) + String.fromCharCode(folder.charCodeAt(folder.length - 1) + 1) };
  }
  return { entries, next };
}

/**
 * Counts or deletes all keys with a prefix, in as many requests as that takes. Returns their number.
 * @param {"count" | "deleted"} total @param {Key} prefix @param {AbortSignal} signal @param {(soFar: number) => void} onProgress
 */
export async function sweepPrefix(total, prefix, signal, onProgress) {
  const isCount = total === "count";
  let sum = 0;
  /** @type {string | undefined} */
  let cursor;
  do {
    const response = await request(isCount ? "GET" : "DELETE", "v1/kv", { prefix, cursor, count: isCount ? "true" : undefined }, { signal });
    const part = await response.json();
    sum += part[total];
    cursor = part.cursor;
    onProgress(sum);
  } while (cursor);
  return sum;
}
