// What driver.mjs adds for the part `interface`.
import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { inspect } from "node:util";

const HOUR_MS = 3_600_000;
const NOT_JSON = { nan: NaN, infinity: [Infinity], function: () => 1, nothing: undefined };
const callers = new AsyncLocalStorage();
const background = []; // the records that belong to no running call
const kept = new Map(); // leases and jobs

const dumpOf = (value) => inspect(value, { depth: null, showHidden: true, maxStringLength: null });

function record(info, caller = callers.getStore()) {
  const { operation, key, durationMs, attempts, node, error, retryCause } = info;
  (caller?.records ?? background).push({
    operation, key, duration_ms: durationMs, attempts, node, error: error?.message ?? "", retry_cause: retryCause, dump: dumpOf(info),
  });
}

/** As a tracer does, it finds the caller when the call starts. */
function subscribe() {
  const [channel, spans, parents] = [tracingChannel("distrikv:call"), new AsyncLocalStorage(), new WeakMap()];
  channel.start.bindStore(spans, () => callers.getStore());
  channel.subscribe({ start: (info) => parents.set(info, spans.getStore()), asyncEnd: (info) => record(info, parents.get(info) ?? {}) });
}

/** Call it where a call begins. Its result gives the further fields of that call's line. */
function observe() {
  const caller = { records: [] };
  callers.enterWith(caller);
  return (error) => {
    const { records } = caller;
    caller.records = undefined;
    const failure = error && { kind: error.name.toLowerCase(), text: error.message, key: error.key ?? "", index: error.operation ?? null, dump: dumpOf(error) };
    return { records, failure };
  };
}

async function lower(transaction, key) {
  transaction.put(key, String(Number(await transaction.get(key)) - 1));
}

function transactCarelessly(client, stock, order, pauses) {
  return client.transact(async (transaction) => {
    transaction.put(order, "1");
    lower(transaction, stock).catch(() => undefined);
    if (pauses) await new Promise(setImmediate);
  });
}

/** Adds the verbs, and returns observe(). */
export function extend(kv, clients, verbs) {
  const operationsOf = (data) => JSON.parse(data).map(([key, value]) => (value === "?" ? kv.op.get(key) : value ? kv.op.put(key, value) : kv.op.increment(key, 1)));
  const hooks = {
    record: (info) => record(info),
    throw() { throw new Error("the hook is broken"); },
    reject: () => Promise.reject(new Error("the hook is broken")),
    call: ({ operation, key }) => operation === "put" && clients[0].increment(`${key}/seen`),
  };
  const added = {
    connect(_, __, data) {
      const { hook, timeout_ms: timeoutMs, max_calls: maxConnections, ...rest } = JSON.parse(data);
      if (hook === "channel") subscribe();
      const options = Object.entries({ ...rest, timeoutMs, maxConnections, onCall: hooks[hook] }).filter(([, value]) => value !== undefined);
      clients[0] = options.length > 0 ? new kv.Client(Object.fromEntries(options)) : new kv.Client();
    },
    background: () => JSON.stringify(background.map(({ operation }) => operation)),
    delete: (client, key) => client.delete(key),
    touch: (client, key) => client.touch(key, { ttlMs: HOUR_MS }),
    increment_hex: (client, key) => client.increment(Uint8Array.fromHex(key)),
    batch: (client, _, data) => client.execute(operationsOf(data)),
    atomic_batch: (client, _, data) => client.executeAtomically(operationsOf(data)),
    async scan(client, prefix) {
      const keys = [];
      for await (const { key } of client.scan(prefix)) keys.push(key); // Array.fromAsync() would cut an error's stack
      return String(keys.length);
    },
    count: (client, prefix) => client.count(prefix),
    delete_all: (client, prefix) => client.deleteAll(prefix),
    lease: async (client, name, ttlMs) => kept.set(name, await client.lease(Number(ttlMs))),
    revoke: (_, name) => kept.get(name).revoke(),
    queue_add: (client, queue, data) => client.queue(queue).add(data),
    queue_take: async (client, queue) => kept.set(queue, await client.queue(queue).take()).get(queue).receipt,
    queue_finish: (_, queue) => kept.get(queue).finish(),
    queue_set_aside: (_, queue) => kept.get(queue).setAside("failed"),
    queue_status: (client, queue) => client.queue(queue).status(),
    queue_add_once: (client, queue, name) => client.queue(queue).add(name, { idempotencyKey: name }),
    queue_give_back: (_, queue, error) => kept.get(queue).giveBack(HOUR_MS, { error }),
    queue_errors: async (client, queue) => JSON.stringify(await Array.fromAsync(client.queue(queue).jobs("delayed"), (job) => job.error)),
    async queue_find(client, queue, id) {
      const job = await client.queue(queue).find(id);
      return job ? JSON.stringify([job.state, job.value, job.tries, job.error ?? ""]) : "missing";
    },
    queue_cancel: async (client, queue, id) => (await client.queue(queue).cancel(id) ? "changed" : "missing"),
    queue_start: async (client, queue, id) => (await client.queue(queue).start(id) ? "changed" : "missing"),
    cancel_nothing: (client, queue) => client.queue(queue).cancel(undefined),
    revive_nothing: (client, queue) => client.queue(queue).revive(undefined),
    delete_dead_nothing: (client, queue) => client.queue(queue).dropDead(undefined),
    delete_all_nothing: (client) => client.deleteAll(undefined),
    get_json: async (client, key) => JSON.stringify(await client.getJson(key)) ?? "missing",
    put_json: (client, key, data) => client.putJson(key, JSON.parse(data), { ttlMs: HOUR_MS }),
    put_not_json: (client, key, data) => client.putJson(key, NOT_JSON[data]),
    transact: (client, key) => client.transact((transaction) => lower(transaction, key)),
    transact_carelessly: (client, stock, order) => transactCarelessly(client, stock, order, false),
    transact_carelessly_and_pause: (client, stock, order) => transactCarelessly(client, stock, order, true),
  };
  for (const [name, verb] of Object.entries(added)) verbs[name] = (client, key, _, { data }) => verb(client, key, data);
  process.on("warning", console.error); // the driver runs with --no-warnings
  return observe;
}
