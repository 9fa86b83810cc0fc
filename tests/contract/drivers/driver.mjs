// Either entry point of the TypeScript client: driver.mjs MODULE SETTINGS. ../README.md has the protocol.
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import { createInterface } from "node:readline";
import { extend } from "./interface.mjs";

const kv = await import(process.argv[2]);
const settings = JSON.parse(process.argv[3]);
const tokens = new AsyncLocalStorage();

let requests = 0; // plain ones for keys
for (const channel of ["http.client.request.created", "undici:request:create"]) {
  subscribe(channel, ({ request }) => { if (/\/v1\/(kv|batch)/.test(request.path)) requests++; });
}

function newClient(own) {
  return new kv.Client({
    nodes: own.urls,
    ...(own.max_calls && { maxConnections: own.max_calls }),
    ...(own.skips_check && { checkCluster: false }),
    timeoutMs: settings.timeout_ms || undefined,
    ...(settings.disables_stream && { stream: false }),
    ...(own.token && { token: own.has_token_function ? () => tokens.getStore() || own.token : own.token }),
  });
}

const clients = settings.interface ? [] : [settings, ...settings.further].map(newClient);
const locks = new Map();

const VERBS = {
  ping: () => "",
  get: (client, key, signal) => client.get(key, { signal }),
  get_replica: (client, key, signal) => client.get(key, { signal, fromReplica: true }),
  get_many: async (client, keys, signal) => (await client.getMany(keys.split(" "), { signal })).map((entry) => entry?.value).join(""),
  put: (client, key, signal, { data, lease, ttl_ms: ttlMs }) => client.put(key, data, { signal, lease: lease || undefined, ttlMs: ttlMs || undefined }),
  increment: (client, key, signal) => client.increment(key, 1, { signal }),
  wait: async (client, key, signal) => (await client.wait(key, undefined, { signal })).value,
  async watch(client, key, signal) {
    for await (const event of client.watch(key, { signal, initial: true })) if (event.kind === "put") return event.value;
  },
  lock: async (client, key, signal) => locks.set(key, await client.lock(key, { signal, ttlMs: settings.ttl_ms })),
  held: (_, key) => locks.get(key).held() && "held",
  release: (_, key) => locks.get(key).release(),
};

const observe = settings.interface ? extend(kv, clients, VERBS) : undefined;

async function run({ id, client, verb, key, deadline_ms: deadlineMs, ...rest }) {
  const signal = deadlineMs ? AbortSignal.timeout(deadlineMs) : undefined;
  const before = requests;
  const details = observe?.();
  try {
    const value = await VERBS[verb](clients[client], key, signal, rest);
    console.log(JSON.stringify({ id, value: typeof value === "string" ? value : "", requests: requests - before, ...details?.() }));
  } catch (error) {
    if (!details && !(error instanceof kv.DistriKVError) && error !== signal?.reason) throw error;
    console.log(JSON.stringify({ id, error: `${error.code}: ${error.message}`, ...details?.(error) }));
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  for (const call of JSON.parse(line)) tokens.run(call.token, run, call);
}
