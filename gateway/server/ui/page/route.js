// The page's state in its URL: #/cluster/TAB?node=N, #/keys?prefix=P&key=K, or #/queues/TAB?prefix=P&queue=Q.
// So links, reloads and the Back button work.

import { percentDecode, queryOf } from "./bytes.js";

/**
 * @typedef {object} Route
 * @property {string} section
 * @property {string} tab Empty: the first one.
 * @property {string} [node]
 * @property {Key} [queue]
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
  return { section, tab, node: parameter("node"), queue: parameter("queue"), prefix: parameter("prefix") ?? "", key: parameter("key") };
}

/** @param {Key} prefix @param {Key} [key] */
export const keysLink = (prefix, key) => `#/keys?${queryOf({ prefix, key })}`;

/** @param {Key} queue */
export const queueLink = (queue, tab = "") => `#/queues${tab && `/${tab}`}?${queryOf({ queue })}`;

/** @param {string} node */
export const nodeLink = (node) => `#/cluster/nodes?${queryOf({ node })}`;
