// The page's state in its URL: #/cluster/TAB?node=N, or #/keys?prefix=P&key=K. So links, reloads and the Back button work.

import { percentDecode, queryOf } from "./bytes.js";

/**
 * @typedef {object} Route
 * @property {string} section
 * @property {string} tab Empty: the first one.
 * @property {string} [node]
 * @property {Key} prefix
 * @property {Key} [key] The open key. Empty: a new one.
 */

/** @param {string} hash @returns {Route} */
export function parseRoute(hash) {
  const parameter = (/** @type {string} */ name) => {
    const encoded = new RegExp(`[?&]${name}=([^&]*)`).exec(hash)?.[1];
    return encoded === undefined ? undefined : percentDecode(encoded);
  };
  const [, section = "", tab = ""] = /^#\/(\w*)\/?(\w*)/.exec(hash) ?? [];
  return { section, tab, node: parameter("node"), prefix: parameter("prefix") ?? "", key: parameter("key") };
}

/** @param {Key} prefix @param {Key} [key] */
export const keysLink = (prefix, key) => `#/keys?${queryOf({ prefix, key })}`;

/** @param {string} node */
export const nodeLink = (node) => `#/cluster/nodes?${queryOf({ node })}`;
