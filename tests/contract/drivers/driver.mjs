// Either entry point of the TypeScript client: driver.mjs MODULE SETTINGS. ../README.md has the protocol.
import { AsyncLocalStorage } from "node:async_hooks";
import { createInterface } from "node:readline";

const kv = await import(process.argv[2]);
const settings = JSON.parse(process.argv[3]);
const tokens = new AsyncLocalStorage();
const client = new kv.Client({
  nodes: settings.urls,
  timeoutMs: settings.timeout_ms || undefined,
  token: settings.token ? () => tokens.getStore() || settings.token : undefined,
});
const locks = new Map();

const VERBS = {
  ping: () => "",
  get: (key, signal) => client.get(key, { signal }),
  get_replica: (key, signal) => client.get(key, { signal, fromReplica: true }),
  put: (key, signal, { data, lease }) => client.put(key, data, { signal, lease: lease || undefined }),
  increment: (key, signal) => client.increment(key, 1, { signal }),
  wait: async (key, signal) => (await client.wait(key, undefined, { signal })).value,
  async watch(key, signal) {
    for await (const event of client.watch(key, { signal, initial: true })) if (event.kind === "put") return event.value;
  },
  lock: async (key, signal) => locks.set(key, await client.lock(key, { signal, ttlMs: settings.ttl_ms })),
  held: (key) => locks.get(key).held() && "held",
  release: (key) => locks.get(key).release(),
};

async function run({ id, verb, key, deadline_ms: deadlineMs, ...rest }) {
  const signal = deadlineMs ? AbortSignal.timeout(deadlineMs) : undefined;
  try {
    const value = await VERBS[verb](key, signal, rest);
    console.log(JSON.stringify({ id, value: typeof value === "string" ? value : "" }));
  } catch (error) {
    if (!(error instanceof kv.DistriKVError) && error !== signal?.reason) throw error;
    console.log(JSON.stringify({ id, error: `${error.code}: ${error.message}` }));
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  for (const call of JSON.parse(line)) tokens.run(call.token, run, call);
}
