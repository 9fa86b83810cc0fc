// Dead shards, silent nodes and impatient callers, where tests/contract does not cover them. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { connect, eventually, kv } from "./cluster.js";
import { echo, found, ignore, mockNode, twoShards } from "./mock_node.js";

const ONE_TURN = { maxConnections: 1, yieldStalledCalls: true };
const refuse = ({ response }) => response.writeHead(503).end(JSON.stringify({ error: { code: "unavailable", message: "no primary" } }));
const callsFor = (node, key) => node.calls.filter(({ keys }) => keys.includes(key));
const isEnough = (reason) => reason === "enough";

/** Starts a put that lasts until the test ends. */
function startPut(t, client, key) {
  const controller = new AbortController();
  client.put(key, "v", { signal: controller.signal, timeoutMs: 300_000 }).catch(ignore);
  t.after(() => controller.abort());
}

test("a given maxConnections also limits stalled calls", async (t) => {
  for (const stall of [ignore, refuse]) {
    const node = await mockNode(t, (call) => (call.keys.includes("dead") ? stall : echo)(call));
    const client = connect({ nodes: node.url, maxConnections: 1, timeoutMs: 1000 });
    startPut(t, client, "dead");
    await assert.rejects(client.get("k", { timeoutMs: 2000 }), /not sent/);
    assert.deepEqual(callsFor(node, "k"), []);
  }
});

test("with a given maxConnections, each abort frees its turn", async (t) => {
  let controller;
  const node = await mockNode(t, (call) => (call.keys.includes("dead") ? controller.abort("enough") : echo(call)));
  const client = connect({ nodes: node.url, maxConnections: 1 });
  for (let count = 0; count < 12; count++) {
    controller = new AbortController();
    await assert.rejects(client.get("dead", { signal: controller.signal, timeoutMs: 8000 }), isEnough);
  }
});

test("calls that are refused again and again hold no turn", async (t) => {
  const node = await mockNode(t, (call) => (call.keys.includes("dead") ? refuse : echo)(call));
  const client = connect({ nodes: node.url, ...ONE_TURN });
  for (let count = 0; count < 8; count++) startPut(t, client, "dead");
  assert.equal(await client.get("k"), "k");
});

test("unanswered writes make way without being resent, up to a limit", async (t) => {
  const node = await mockNode(t, (call) => call.keys.includes("dead") || echo(call));
  const client = connect({ nodes: node.url, ...ONE_TURN, timeoutMs: 1000, exactlyOnce: false });
  for (let count = 0; count < 3; count++) startPut(t, client, "dead");
  assert.equal(await client.get("k", { timeoutMs: 60_000 }), "k");
  startPut(t, client, "dead");
  await assert.rejects(client.get("k", { timeoutMs: 2000 }), /not sent/);
  await eventually(() => callsFor(node, "dead").length === 4);
});

test("any number of calls to a dead shard wait in the client, until it answers", async (t) => {
  const isDead = ({ keys }) => keys.some((key) => key.startsWith("{c}"));
  const node = await mockNode(t, (call) => isDead(call) || echo(call));
  node.describe = twoShards;
  const client = connect({ nodes: node.url, maxConnections: 4, yieldStalledCalls: true, timeoutMs: 1000 });
  const puts = Array.from({ length: 200 }, (_, number) => client.put(`{c}${number}`, "v", { timeoutMs: 300_000 }));
  assert.equal(await client.get("a", { timeoutMs: 60_000 }), "a");
  await assert.rejects(client.put("{c}", "v"), { name: "Unavailable", message: /not sent: its shard does not answer/ });
  const held = node.calls.filter(isDead);
  assert.ok(held.length <= 16, `${held.length} requests`);
  node.handle = echo;
  held.forEach(echo);
  await Promise.all(puts);
});

for (const [name, mark, stalled, other] of [
  ["writes", '"put"', (client, n, options) => client.put(`{a}${n}`, "v", options), (client, options) => client.get("a", options)],
  ["writes with a lease of a dead shard", '"lease"', (client, n, options) => client.put(`{a}${n}`, "v", { ...options, lease: "9000-1-1-5000" }),
    (client, options) => client.put("a", "v", { ...options, lease: "7-1-1-5000" })],
  ["replica reads", '"replica"', (client, n, options) => client.getMany([`{a}${n}`], { ...options, fromReplica: true }),
    (client, options) => client.get("a", options)],
  ["batches across shards", "{c}", (client, n, options) => client.getMany([`{a}${n}`, "{c}"], options), (client, options) => client.get("a", options)],
]) {
  test(`stalled ${name} delay no other call to their shard`, async (t) => {
    const node = await mockNode(t, (call) => (JSON.stringify(call.body).includes(mark) && call.keys[0] !== "a") || echo(call));
    node.describe = twoShards;
    const client = connect({ nodes: node.url, maxConnections: 4, yieldStalledCalls: true, timeoutMs: 1000 });
    const controller = new AbortController();
    t.after(() => controller.abort());
    for (let n = 0; n < 100; n++) stalled(client, n, { signal: controller.signal, timeoutMs: 300_000 }).catch(ignore);
    for (let count = 0; count < 20; count++) await assert.doesNotReject(other(client, { timeoutMs: 20_000 }));
  });
}

test("an abort closes every write at once, but only the first few reads", async () => {
  const closed = async (start) => {
    const [controller, signals] = [new AbortController(), []];
    const client = connect({ nodes: "http://localhost", async fetch(url, { signal }) {
      if (url.endsWith("/healthz")) return new Response();
      if (signals.push(signal) === 40) setImmediate(() => controller.abort());
      throw await once(signal, "abort");
    } });
    await Promise.allSettled(Array.from({ length: 40 }, () => start(client, { signal: controller.signal })));
    return signals.filter(({ aborted }) => aborted).length;
  };
  assert.equal(await closed((client, options) => client.put("k", "v", options)), 40);
  assert.equal(await closed((client, options) => client.deleteAll("k", options)), 40);
  assert.equal(await closed((client, options) => client.lease(5000, options)), 40);
  assert.equal(await closed((client, options) => client.get("k", options)), 8);
});

for (const checkCluster of [true, false]) {
  test(`impatient writes are paced until one succeeds, ${checkCluster ? "with" : "without"} a topology`, async (t) => {
    const node = Object.assign(await mockNode(t, (call) => call.keys.length === 0 && echo(call)), { describe: twoShards });
    const client = connect({ nodes: node.url, checkCluster });
    const wave = (signal) => Array.from({ length: 50 }, (_, number) => client.put(`{c}${number}`, "v", { signal }));
    const began = performance.now();
    for (let count = 0; count < 12; count++) await Promise.allSettled(wave(AbortSignal.timeout(100)));
    assert.ok(node.calls.length <= 200 + (performance.now() - began) / 50, `${node.calls.length} requests`);
    node.handle = echo;
    await Promise.all(wave());
  });
}

test("without a topology, aborted writes hold back no write to another slot", async (t) => {
  const node = await mockNode(t, (call) => call.keys.some((key) => key.startsWith("{c}")) || echo(call));
  const client = connect({ nodes: node.url, checkCluster: false });
  const startPuts = (count, signal) => Array.from({ length: count }, (_, number) => client.put(`{c}${number}`, "v", { signal }).catch(ignore));
  const [first, second] = [new AbortController(), new AbortController()];
  t.after(() => second.abort());
  const aborted = startPuts(20, first.signal);
  await eventually(() => node.calls.length === 20);
  first.abort();
  await Promise.all(aborted);
  await eventually(() => node.probes.length > 0);
  startPuts(2000, second.signal); // at their pace, they outlast the next put's timeout
  await assert.doesNotReject(client.put("a", "v", { timeoutMs: 20_000 }));
});

test("a lock's waiter keeps a put open for less than a proxy's timeout, resends it if the key is free, and finds its success by a read", async (t) => {
  const reads = [{ ...found(""), lease: "other" }, { status: 404, error: { code: "not_found" } }, { ...found(""), etag: '"1-7"', lease: "own" }];
  const node = await mockNode(t, ({ request, response, keys }) => {
    if (request.url.startsWith("/v1/leases")) response.writeHead(request.url.includes("?") ? 201 : 204).end("own");
    else if (!request.url.startsWith("/v1/kv/")) response.end(JSON.stringify({ results: keys.map(() => reads.shift() ?? found("")) }));
  });
  const lock = await connect({ nodes: node.url }).lock("k", { ttlMs: 600_000, timeoutMs: 40_000 });
  await lock.release();
  const puts = node.calls.filter(({ request }) => request.method === "PUT").map(({ request }) => new URL(request.url, node.url).searchParams);
  assert.deepEqual([lock.token, puts[0].get("wait"), puts.map((query) => parseInt(query.get("waited")) > 1000)], ["1-7", "8000ms", [false, true]]);
});

test("slots are those of the nodes, at every length of a key", () => {
  const require = createRequire(import.meta.url);
  const { slotOf, xxh3 } = require(require.resolve("distrikv/fetch").replace(/index\.js$/, "slots.js"));
  const { vectors } = JSON.parse(readFileSync("slot_vectors.json"));
  assert.deepEqual(vectors.map(({ key_hex: hex }) => slotOf(Buffer.from(hex, "hex"))), vectors.map(({ slot }) => slot));
  const key = Uint8Array.from({ length: 1024 }, (_, index) => (index * 7) % 251);
  const sum = [...key.keys()].reduce((total, index) => total + xxh3(key.subarray(0, index + 1)), 0n);
  assert.equal(BigInt.asUintN(64, sum), 4145069529367215758n); // of libxxhash; see gateway/go/shard_map_test.go
});

test("a late answer counts while its call waits for a turn among the retries", async (t) => {
  const node = await mockNode(t, (call) => (call.keys.includes("dead") ? refuse(call) : call.keys.length === 0 && echo(call)));
  const client = connect({ nodes: node.url, ...ONE_TURN, timeoutMs: 300_000 });
  startPut(t, client, "dead");
  await eventually(() => node.calls.length > 3);
  const late = client.get("late", { timeoutMs: 12_000 });
  await eventually(() => node.probes.length > 0 && callsFor(node, "late").length > 0);
  echo(callsFor(node, "late")[0]);
  assert.deepEqual([await late, callsFor(node, "late").length], ["late", 1]);
});

test("a node that answers only probes is avoided once another has served its call", async (t) => {
  const [cutOff, sound] = [await mockNode(t, (call) => call.keys.length === 0 && echo(call)), await mockNode(t)];
  const client = connect({ nodes: [cutOff.url, sound.url], timeoutMs: 10_000 });
  for (let count = 0; count < 8; count++) await client.get("k");
  assert.equal(cutOff.calls.length, 1);
});

test("a signal ends the wait for a token", async () => {
  const controller = new AbortController();
  const client = connect({ nodes: "http://localhost", fetch: assert.fail, token: () => new Promise(() => controller.abort("enough")) });
  await assert.rejects(client.get("k", { signal: controller.signal }), isEnough);
});

test("an aborted lock does not wait for a revocation that gets no answer", async (t) => {
  const controller = new AbortController();
  const node = await mockNode(t, ({ request, response }) => (request.method === "POST" ? response.writeHead(201).end("id") : controller.abort("enough")));
  await assert.rejects(connect({ nodes: node.url, timeoutMs: 300_000 }).lock("k", { signal: controller.signal }), isEnough);
  const revocation = () => node.calls.find(({ request }) => request.method === "DELETE");
  await eventually(revocation);
  await once(revocation().response.writeHead(204).end(), "finish");
});

test("aliveSignal is aborted while a lease cannot be renewed, and is new after a renewal", async (t) => {
  const node = await mockNode(t, (call) => (node.calls.length === 1 ? call.response.writeHead(201).end("id") : refuse(call)));
  const lease = await connect({ nodes: node.url }).lease(3000);
  const first = lease.aliveSignal;
  await eventually(() => first.aborted);
  assert.deepEqual([first.reason.code, lease.alive(), lease.aliveSignal.aborted, lease.signal.aborted], ["lease_ended", false, true, false]);
  node.handle = ({ response }) => response.writeHead(204).end();
  let second;
  await eventually(() => !(second = lease.aliveSignal).aborted);
  await lease.revoke();
  assert.equal(second.aborted, true);
});

test("behind a proxy that drops the cluster check, the error names the route and the option", async (t) => {
  const node = Object.assign(await mockNode(t), { describe: (response) => response.destroy() });
  await assert.rejects(connect({ nodes: node.url, timeoutMs: 1000 }).get("k"),
    (error) => error instanceof kv.Unavailable && /\/v1\/topology.*checkCluster: false/.test(error.message));
  assert.equal(await connect({ nodes: node.url, checkCluster: false }).get("k"), "k");
});
