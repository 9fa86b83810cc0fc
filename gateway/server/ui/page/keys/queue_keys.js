// Recognizes the keys of job queues, which only the queue's own requests may change. gateway/common/queue/README.md has their format.

/**
 * The queue that a key or prefix lies in, if any, and the prefix of all its keys.
 * @param {Key} key
 * @returns {{name: Key, base: Key} | undefined}
 */
export function queueOf(key) {
  const [base, folder = "", last] = /^([^{}]*\/)?\{([^{}/]+)\}\.queue\//.exec(key) ?? [];
  return base ? { name: folder + last, base } : undefined;
}

/** @param {Key} name @returns {Key} */
export const baseOf = (name) => name.replace(/[^/]*$/, (last) => `{${last}}.queue/`);
