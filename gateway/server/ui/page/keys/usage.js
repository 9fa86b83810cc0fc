// Keys and bytes per folder, as `distrikv usage` shows them.

import { getJson } from "../api.js";
import { keyOfJson } from "../bytes.js";
import { lockedKeyOf, lockOf } from "./file_lock.js";

/** @typedef {import("./store.js").Entry} Entry */
/** @typedef {{entries: Entry[], entryCount: number, keys: number, bytes: number, quota?: Quota}} Usage */

/** Few enough for visible progress. */
const KEYS_PER_REQUEST = 50_000;

/**
 * The `limit` largest entries under a prefix, in as many requests as that takes.
 * @param {Key} prefix @param {number} limit @param {AbortSignal} signal @param {(keys: number, bytes: number) => void} onProgress
 * @returns {Promise<Usage>}
 */
export async function measureUsage(prefix, limit, signal, onProgress) {
  const query = { prefix, delimiter: ["/", ":"], limit: String(limit), max_keys: String(KEYS_PER_REQUEST) };
  /** @type {UsagePart["entries"]} */
  let largest = [];
  /** @type {UsagePart | undefined} */
  let part;
  do {
    part = /** @type {UsagePart} */ (await getJson("v1/usage", { ...query, cursor: part?.cursor }, signal));
    largest = [...largest, ...part.entries].sort((a, b) => b.bytes - a.bytes).slice(0, limit);
    onProgress(part.keys, part.bytes);
  } while (part.cursor);

  const { quotas } = part;
  const quotaOn = (/** @type {Key} */ folder) => quotas.find((quota) => keyOfJson(quota.prefix, quota.prefix_b64) === folder);
  const entries = largest.map(({ keys, bytes, ...names }) => {
    const key = keyOfJson(names.key ?? names.prefix, names.key_b64 ?? names.prefix_b64);
    if ("key" in names || "key_b64" in names) return { key, isFolder: false, bytes };
    const locked = lockedKeyOf(key); // the braces of a lock may have a separator
    return locked ? { key: lockOf(locked), isFolder: false, bytes } : { key, isFolder: true, keys, bytes, quota: quotaOn(key) };
  });
  return { entries, entryCount: part.entry_count, keys: part.keys, bytes: part.bytes, quota: quotaOn(prefix) };
}
