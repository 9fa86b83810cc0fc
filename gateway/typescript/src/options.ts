// The options that each call takes. Any other is refused, because a misspelled one could make a write unconditional or permanent.

const CALL = ["signal", "timeoutMs", "session"];
const READ = [...CALL, "fromReplica"];
const WRITE = [...CALL, "idempotencyKey"];
const RANGE = ["start", "end"];
const WAIT = ["signal", "timeoutMs"];
const HOLD = ["holdMs", "tries"];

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
  client: ["nodes", "token", "timeoutMs", "ack", "exactlyOnce", "maxConnections", "yieldStalledCalls", "fetch", "checkCluster", "onCall"],
  read: READ,
  batch: [...READ, "idempotencyKey"],
  call: CALL,
  scan: [...READ, ...RANGE, "reverse", "keysOnly", "pageSize", "delimiter"],
  count: [...READ, ...RANGE],
  deleteAll: [...WAIT, ...RANGE, "everything", "withQueues", "onSparedQueue"],
  watch: ["signal", "after", "initial", "keysOnly", "progress", "reconnectTimeoutMs"],
  wait: WAIT,
  lease: ["signal"],
  lock: [...WAIT, "value", "ttlMs"],
  addJob: ["delayMs", "contentType"],
  add: [...WRITE, "delayMs", "contentType"],
  take: [...WAIT, ...HOLD],
  work: ["signal", "concurrency", ...HOLD, "retryDelayMs", "timeLimitMs", "gracePeriodMs", "onError"],
  sessionStore: ["prefix", "ttlMs", "disableTouch"],
  none: [],
};

/** The default of a frequent call. It needs no check. */
export const NO_OPTIONS = Object.freeze({});

/** Returns `given`, or throws TypeError. An option that is undefined counts as absent. */
export function checkedOptions<T extends object>(call: keyof typeof OF_CALL, given: T, more: string[] = []): T {
  if (given === NO_OPTIONS) return given;
  const own: string[] = OF_CALL[call];
  const refusal = (fault: string): TypeError => {
    const known = [...own, ...more];
    return new TypeError(`${fault}; this call takes ${known.length > 0 ? `{ ${known.join(", ")} }` : "none"}`);
  };
  const type = Object.prototype.toString.call(given);
  if (type !== "[object Object]") throw refusal(`the options must be an object, not ${type.slice("[object ".length, -1)}`);
  for (const name of Object.keys(given)) {
    if (given[name as keyof T] !== undefined && !own.includes(name) && !more.includes(name)) throw refusal(`unknown option "${name}"`);
  }
  return given;
}

const ALL = [...new Set([...Object.values(OF_CALL).flat(), ...WRITE])];

/** The options in an object that can be spread, which would otherwise lose the inherited ones. */
export function flattened<T extends object>(given: T): T {
  if (Object.getPrototypeOf(given) === Object.prototype) return given;
  return Object.fromEntries(ALL.filter((name) => name in given).map((name) => [name, given[name as keyof T]])) as T;
}

/** Checks the options of a client's write, and returns those that belong to its operation. */
export function operationOptions<T extends object>(call: WriteName, given: T): T {
  if (given === NO_OPTIONS) return given;
  checkedOptions(call, given, WRITE);
  return Object.fromEntries(OF_OPERATION[call].map((name) => [name, given[name as keyof T]])) as T; // also inherited ones
}
