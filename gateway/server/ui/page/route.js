// The page's state in its URL: #/cluster/TAB?node=N, #/keys?prefix=P&key=K, #/queues?prefix=P&sort=S or #/queues/TAB?queue=Q&job=ID.
// So links, reloads and the Back button work.

import { percentDecode, queryOf } from "./bytes.js";

/**
 * @typedef {object} Route
 * @property {string} section
 * @property {string} tab Empty: the first one.
 * @property {string} [node]
 * @property {Key} [queue]
 * @property {string} [job] An id.
 * @property {string} [sort] A column of the list of queues.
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
  const [node, queue, job, sort, prefix = "", key] = ["node", "queue", "job", "sort", "prefix", "key"].map(parameter);
  return { section, tab, node, queue, job, sort, prefix, key };
}

/** @param {Key} prefix @param {Key} [key] */
export const keysLink = (prefix, key) => `#/keys?${queryOf({ prefix, key })}`;

/** @param {Key} prefix @param {string} [sort] */
export const queuesLink = (prefix, sort) => `#/queues?${queryOf({ prefix, sort })}`;

/** @param {Key} queue @param {string} [tab] @param {string} [job] */
export const queueLink = (queue, tab, job) => `#/queues${tab ? `/${tab}` : ""}?${queryOf({ queue, job })}`;

/** @param {string} node */
export const nodeLink = (node) => `#/cluster/nodes?${queryOf({ node })}`;
