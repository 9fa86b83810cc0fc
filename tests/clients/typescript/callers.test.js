// Callers with different credentials share one client. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { test } from "node:test";
import { connect, eventually, urls } from "./cluster.js";
import { echo, mockNode } from "./mock_node.js";

const storage = new AsyncLocalStorage();
const caller = () => storage.getStore();
const asEach = (work) => Promise.all(["admin", "user", "admin", "user", "guest"].map((name) => storage.run(name, work, name)));
const localUrl = ({ url }) => url.replace("127.0.0.1", "localhost");
const tokenOf = (request) => request.headers.authorization?.replace("Bearer ", ""); // a probe has none

for (const [source, options] of Object.entries({
  "a token function": { token: caller },
  "an async token function": { token: async () => (await undefined, caller()) },
  "a fetch": { fetch: (url, init) => fetch(url, { ...init, headers: { Authorization: `Bearer ${caller()}` } }) },
})) {
  test(`batched, queued and retried calls have their own caller's token from ${source}`, async (t) => {
    const node = await mockNode(t, (call) => (node.calls.length % 2 ? call.response.writeHead(429).end() : echo(call)));
    const client = connect({ nodes: localUrl(node), maxConnections: 1, ...options });
    await asEach(async (name) => assert.equal(await client.get(name), name));
    await asEach((name) => client.transact(async (txn) => txn.put(name, await txn.get(name))));
    for (const { keys, request } of node.calls) assert.deepEqual([...new Set(keys)], [tokenOf(request)]);
    node.calls.length = 0;
    await asEach((name) => client.queue("mail").add(name));
    for (const { body, request } of node.calls) assert.deepEqual(body.operations.map(({ value }) => value), [tokenOf(request)]);
  });
}

test("each get goes to its own caller's nodes", async (t) => {
  const nodes = { admin: await mockNode(t), user: await mockNode(t), guest: await mockNode(t) };
  const client = connect({ nodes: () => [nodes[caller()].url] });
  await asEach((name) => client.get(name));
  for (const [name, { calls }] of Object.entries(nodes)) assert.deepEqual([...new Set(calls.flatMap(({ keys }) => keys))], [name]);
});

test("no caller relies on a cluster check with another's token", async (t) => {
  const [node, tokens] = [await mockNode(t), new Set()];
  node.describe = (response) => (tokens.add(tokenOf(response.req)), response.writeHead(401).end());
  const client = connect({ nodes: localUrl(node), token: caller });
  await asEach((name) => client.put(name, "v"));
  assert.deepEqual(tokens, new Set(["admin", "user", "guest"]));
});

test("a lease is renewed with its creator's token", async (t) => {
  const node = await mockNode(t, ({ request, response }) => response.writeHead(request.url.includes("?") ? 201 : 204).end(tokenOf(request)));
  const client = connect({ nodes: localUrl(node), token: caller });
  await asEach(async (name) => {
    const lease = await client.lease(2000);
    const renewals = () => node.calls.filter(({ request }) => request.url === `/v1/leases/${name}`);
    await eventually(() => renewals().length > 1).finally(() => lease.revoke());
    for (const { request } of renewals()) assert.equal(tokenOf(request), name);
  });
});

test("no callback of a worker changes the context of another, or of the worker's requests", async () => {
  const [seen, stop, name] = [new Set(), new AbortController(), crypto.randomUUID()];
  const enter = (result) => (seen.add(caller()), storage.enterWith("tenant"), result);
  const queue = connect({ nodes: () => (seen.add(caller()), urls) }).queue(name);
  for (const job of ["returns", "fails", "returns", "fails", "stops"]) await connect().queue(name).add(job);
  await storage.run("work", () => queue.work(async ({ value, signal }) => {
    if (enter(value) === "fails") throw new Error("failed");
    if (value !== "stops") return;
    stop.abort();
    await once(signal, "abort");
  }, { signal: stop.signal, concurrency: 2, gracePeriodMs: 0, onError: enter, retryDelayMs: () => enter(3_600_000) }));
  assert.deepEqual(seen, new Set(["work"]));
});
