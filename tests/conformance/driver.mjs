// The TypeScript client behind the lines of driver.cpp and coordination_driver.hpp: driver.mjs MODULE TIMEOUT_MS stream|no-stream
// Each line also has "nodes", the HTTP endpoints. {"next_event": PREFIX} returns an event of a watch, or {} after a moment.
// A line with operations and "patience_us" is abandoned after that time. Its answer has "requests", the plain ones that it took.
// With "concurrent", each operation of a batch that is not atomic is a call of its own.
// It rereads DISTRIKV_CREDENTIALS for each connection, because the chaos test rotates the CA. DRIVER_TOKEN replaces that file's token.
import { subscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import { Agent } from "node:https";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const kv = await import(process.argv[2]);
const isNodeEntry = process.argv[2].endsWith("/node/index.js");
const credentialsFile = process.env.DISTRIKV_CREDENTIALS;
const credentials = () => JSON.parse(readFileSync(credentialsFile, "utf8"));
const agents = new Map();

/** Node does not export the class of fetch's connection pool, which takes a CA. */
function secureFetch(url, init) {
  const { ca } = credentials();
  const Pool = globalThis[Symbol.for("undici.globalDispatcher.2")].constructor;
  if (!agents.has(ca)) agents.set(ca, new Pool({ connect: { ca } }));
  return fetch(url, { ...init, dispatcher: agents.get(ca) });
}

class SecureAgent extends Agent {
  createConnection(options) {
    return super.createConnection({ ...options, ca: credentials().ca });
  }
}

let requests = 0; // plain ones for keys
for (const channel of ["http.client.request.created", "undici:request:create"]) {
  subscribe(channel, ({ request }) => { if (/\/v1\/(kv|batch)/.test(request.path)) requests++; });
}

const token = () => process.env.DRIVER_TOKEN || credentials().token;
const trust = isNodeEntry ? { agent: new SecureAgent({ keepAlive: true, timeout: 4000 }) } : { fetch: secureFetch };
let endpoints = [];
const session = new kv.Session();
const client = new kv.Client({
  nodes: () => endpoints.map((endpoint) => `${credentialsFile ? "https" : "http"}://${endpoint}`),
  timeoutMs: Number(process.argv[3]),
  ...(process.argv[4] === "no-stream" && { stream: false }),
  ...(credentialsFile && { token: isNodeEntry ? token() : token, ...trust }), // with a function, there is no stream
});

const decoded = (text) => Buffer.from(text, "base64");
const encoded = (bytes) => Buffer.from(bytes).toString("base64");
const bytesIn = (json, name) => (json[`${name}_b64`] === undefined ? json[name] : decoded(json[`${name}_b64`]));
const parse = (line) => JSON.parse(line.replace(/"(by|min|max)": (-?\d+)/g, '"$1": "$2"'));
const integer = (text) => text && BigInt(text);
const errorJson = ({ code, message, version }) => ({ error: { code, message }, etag: version });
const notFound = { error: { code: "not_found" } };

function entryJson(entry) {
  if (entry instanceof kv.Group) return { prefix_b64: encoded(entry.keyBytes) };
  if (!entry) return notFound;
  return { key_b64: encoded(entry.keyBytes), value_b64: encoded(entry.valueBytes), etag: entry.version, ttl_ms: entry.ttlMs, lease: entry.lease };
}

const listingJson = ({ entries, etag }) => ({ items: entries.map(entryJson), etag });

function conditionOf(json) {
  if (json.if_value_b64 !== undefined) return kv.ifValue(decoded(json.if_value_b64));
  if (json.if_none_match) return kv.ifMissing();
  return json.if_match === "*" ? kv.ifExists() : json.if_match && kv.ifVersion(json.if_match.slice(1, -1));
}

/** The name of the function in `op`, its arguments, and how to report its result. `options` go to a client's method. */
function callOf(json, options = {}) {
  const [key, prefix, condition] = [bytesIn(json, "key"), bytesIn(json, "prefix"), conditionOf(json)];
  const ttlMs = json.ttl && ({ forever: Infinity, keep: "keep" }[json.ttl] ?? parseInt(json.ttl));
  const write = { ...options, condition, ttlMs, lease: json.lease, contentType: json.content_type, min: integer(json.min), max: integer(json.max) };
  if (prefix !== undefined) return json.op === "get" ? ["getPrefix", [prefix], listingJson] : ["checkPrefix", [prefix, json.if_match.slice(1, -1)], () => ({})];
  return [json.op, ...{
    get: [[key, { ...options, idempotencyKey: undefined }], entryJson],
    put: [[key, bytesIn(json, "value"), write], ({ version, created }) => ({ etag: version, status: created ? 201 : 200 })],
    delete: [[key, write], (found) => (found ? {} : notFound)],
    increment: [[key, integer(json.by), write], ({ version, value }) => ({ etag: version, value: String(value) })],
    touch: [[key, write], (version) => (version ? { etag: version } : notFound)],
    check: [[key, condition], () => ({})],
  }[json.op]];
}

function operationOf(json) {
  const [name, parameters] = callOf(json);
  return kv.op[name](...parameters);
}

async function batch({ operations, atomic, once, read, session: isOfSession, patience_us: patienceUs }) {
  const signal = patienceUs && AbortSignal.timeout(Math.floor(patienceUs / 1000));
  const options = { signal, idempotencyKey: once, session: isOfSession ? session : undefined, ...(read && { fromReplica: true }) };
  const [name, parameters, report] = callOf(operations[0], options);
  const method = client[name === "get" ? "getEntry" : name];
  const reported = (value, index) => callOf(operations[index])[2](value);
  try {
    if (atomic) return (await client.executeAtomically(operations.map(operationOf), options)).map(reported);
    if (operations.length === 1 && method) return [report(await method.apply(client, parameters))];
    const outcomes = await client.execute(operations.map(operationOf), options);
    return outcomes.map((outcome, index) => (outcome.ok ? reported(outcome.value, index) : errorJson(outcome.error)));
  } catch (error) {
    if (signal?.aborted && error === signal.reason) return operations.map(() => errorJson({ code: "unknown_outcome" }));
    if (!(error instanceof kv.DistriKVError)) throw error;
    return operations.map((_, index) => errorJson((error.operation ?? index) === index ? error : { code: "aborted" }));
  }
}

const rangeOf = (json) => [bytesIn(json, "prefix") ?? "", { start: bytesIn(json, "start"), end: bytesIn(json, "end") }];

async function removeAll(json) {
  const [prefix, range] = rangeOf(json);
  const spared = [];
  const bounds = Object.fromEntries(Object.entries(range).filter(([, bound]) => bound !== undefined));
  const deleted = await client.deleteAll(prefix, { ...bounds, withQueues: json.with_queues, onSparedQueue: (name) => spared.push(name) });
  return { deleted, spared_queues: spared };
}

async function scan(json) {
  const [prefix, range] = rangeOf(json);
  if (json.count) return { count: await client.count(prefix, range) };
  const options = { ...range, reverse: json.reverse, pageSize: json.limit, delimiter: bytesIn(json, "delimiter") };
  const items = [];
  for await (const item of client.scan(prefix, options)) items.push(entryJson(item));
  return { items };
}

let watch, pendingEvent;

async function nextEvent(prefix) {
  watch ??= client.watch(prefix, { reconnectTimeoutMs: Infinity });
  const next = await Promise.race([(pendingEvent ??= watch.next()), sleep(500)]);
  if (!next) return {};
  pendingEvent = undefined;
  const { kind, key, value, version, message } = next.value;
  return { event: kind, key, value, version, message };
}

class FunctionFailed extends kv.InternalError {}

async function transact(timeoutMs) {
  await client.transact(async (txn) => {
    console.log('{"run": true}');
    if (!(await serve(txn))) throw new FunctionFailed("the function failed");
  }, { timeoutMs });
}

const handles = []; // leases and locks
const waitOf = (json, name) => [decoded(json[name]), json.etag, { timeoutMs: json.timeout_ms }];

async function lock(json) {
  const taken = await client.lock(decoded(json.key_b64), { value: decoded(json.value_b64), ttlMs: json.ttl_ms, timeoutMs: json.timeout_ms });
  return { handle: handles.push(taken) - 1, etag: taken.token };
}

async function fencedPut(json) {
  await client.executeAtomically([handles[json.handle].check(), kv.op.put(decoded(json.key_b64), decoded(json.value_b64))]);
}

/** By the field that a line has. Each returns the answer, or nothing for {}. */
const VERBS = {
  scan,
  transact,
  next_event: nextEvent,
  lease: (ttlMs) => client.lease(ttlMs).then((lease) => ({ handle: handles.push(lease) - 1, id: lease.id })),
  alive: (handle) => ({ alive: handles[handle].alive() }),
  revoke: (handle) => handles[handle].revoke(),
  lock,
  held: (handle) => ({ held: handles[handle].held() }),
  told: (handle) => ({ told: handles[handle].signal.aborted }),
  update: (json) => handles[json.handle].update(decoded(json.value_b64)).then(() => ({ etag: handles[json.handle].token })),
  release: async (handle) => ({ released: await handles[handle].release() }),
  fenced_put: fencedPut,
  wait: async (json) => entryJson(await client.wait(...waitOf(json, "key_b64"))),
  wait_prefix: async (json) => listingJson(await client.waitPrefix(...waitOf(json, "prefix_b64"))),
  remove_all: removeAll,
  get_many: async (keys, txn) => ({ values: (await txn.getMany(keys.map(decoded))).map((pair) => pair && encoded(pair.valueBytes)) }),
  scan_prefix: async (prefix, txn) => ({ records: (await txn.scan(decoded(prefix))).map((pair) => [pair.keyBytes, pair.valueBytes].map(encoded)) }),
  put: (pair, txn) => txn.put(...pair.map(decoded)),
  remove: (key, txn) => txn.delete(decoded(key)),
  add: (text, txn) => parse(text).operations.forEach((json) => txn.add(operationOf(json))),
  async operations(_, __, json) {
    const before = requests;
    const parts = json.concurrent && !json.atomic ? json.operations.map((operation) => ({ ...json, operations: [operation] })) : [json];
    return { results: (await Promise.all(parts.map(batch))).flat(), requests: requests - before };
  },
};

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** Answers lines until the input ends, or until the function of `txn` is to return. Returns whether that succeeds. */
async function serve(txn) {
  for (let line; !(line = await lines.next()).done;) {
    const json = parse(line.value);
    endpoints = json.nodes;
    if ("return" in json) return json.return;
    const verb = Object.keys(json).find((name) => name in VERBS);
    try {
      console.log(JSON.stringify((await VERBS[verb](json[verb], txn, json)) ?? {}));
    } catch (error) {
      if (!(error instanceof kv.DistriKVError)) throw error;
      console.log(JSON.stringify(errorJson(error)));
    }
  }
  return false;
}

await serve();
process.exit();
