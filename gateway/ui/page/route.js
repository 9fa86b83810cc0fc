// The page's state in its URL: #/cluster, or #/keys?prefix=P&key=K. So links, reloads and the Back button work.

import { percentDecode, queryOf } from "./bytes.js";

/**
 * @typedef {object} Route
 * @property {string} section
 * @property {Key} prefix
 * @property {Key} [key] The open key. Empty: a new one.
 */

/** @param {string} hash @returns {Route} */
export function parseRoute(hash) {
  const parameter = (/** @type {string} */ name) => {
    const encoded = new RegExp(`[?&]${name}=([^&]*)`).exec(hash)?.[1];
    return encoded === undefined ? undefined : percentDecode(encoded);
  };
  return { section: /^#\/(\w*)/.exec(hash)?.[1] ?? "", prefix: parameter("prefix") ?? "", key: parameter("key") };
}

/** @param {Key} prefix @param {Key} [key] */
export const keysLink = (prefix, key) => `#/keys?${queryOf({ prefix, key })}`;
