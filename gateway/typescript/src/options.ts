// The options that each call takes. Any other is refused, because a misspelled one could make a write unconditional or permanent.

const CALL = ["signal", "timeoutMs", "session"];
const READ = [...CALL, "fromReplica"];
const WRITE = [...CALL, "idempotencyKey"];
const RANGE = ["start", "end"];
const WAIT = ["signal", "timeoutMs"];

/** Of the functions of `op`. The client's methods add WRITE. */
const OF_OPERATION = {
  put: ["condition", "ttlMs", "lease", "contentType"],
  delete: ["condition"],
  increment: ["condition", "ttlMs", "min", "max"],
  touch: ["condition", "ttlMs", "lease"],
};
export type WriteName = keyof typeof OF_OPERATION;

const OF_CALL = {
  ...OF_OPERATION,
  client: ["nodes", "token", "timeoutMs", "ack", "exactlyOnce", "maxConnections", "fetch"],
  read: READ,
  batch: [...READ, "idempotencyKey"],
  call: CALL,
  scan: [...READ, ...RANGE, "reverse", "keysOnly", "pageSize", "delimiter"],
  count: [...READ, ...RANGE],
  deleteAll: [...WAIT, ...RANGE, "everything"],
  watch: ["signal", "after", "initial", "keysOnly", "progress", "reconnectTimeoutMs"],
  wait: WAIT,
  lease: ["signal"],
  lock: [...WAIT, "value", "ttlMs"],
  none: [],
};

/** Returns `given`, or throws TypeError. An option that is undefined counts as absent. */
export function checkedOptions<T extends object>(call: keyof typeof OF_CALL, given: T, more: string[] = []): T {
  const known = [...OF_CALL[call], ...more];
  const takes = `this call takes ${known.length > 0 ? `{ ${known.join(", ")} }` : "none"}`;
  const type = Object.prototype.toString.call(given).slice("[object ".length, -1);
  if (type !== "Object") throw new TypeError(`the options must be an object, not ${type}; ${takes}`);
  for (const [name, value] of Object.entries(given)) {
    if (value !== undefined && !known.includes(name)) throw new TypeError(`unknown option "${name}"; ${takes}`);
  }
  return given;
}

/** Checks the options of a client's write, and returns those that belong to its operation. */
export function operationOptions<T extends object>(call: WriteName, given: T): T {
  return Object.fromEntries(Object.entries(checkedOptions(call, given, WRITE)).filter(([name]) => !WRITE.includes(name))) as T;
}
