// Node's batches of concurrent writes. write_faults.test.js has them beside failing nodes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, eventually, kv, sentBatches, skipTime } from "./cluster.js";
import { echo, found, ignore, mockNode } from "./mock_node.js";

const SHARDS = [{ name: "low", slots: [[0, 8191]] }, { name: "high", slots: [[8192, 16383]] }]; // {a} is low, and {c} high
const putAll = (client, keys, options) => Promise.all(keys.map((key) => client.put(key, "v", options)));
const shown = ({ value, reason }) => (reason ? `${reason.name} ${reason.code} ${reason.message.replace(/\d+-\d+/, "")} ${reason.operation}` : value.created ?? value.value ?? value);
const failed = (status, code) => ({ status, error: { code, message: code } });
const sent = (node) => node.calls.splice(0).map(({ keys }) => keys.join("")).sort();

/** A mock, and a client that has made its first call. */
async function withShards(t, options) {
  const node = await mockNode(t);
  node.describe = (response) => response.end(JSON.stringify({ id: "1", version: 1, shards: SHARDS }));
  const client = connect({ nodes: node.url, ...options });
  await client.get("first");
  node.calls.length = 0;
  return [node, client];
}

test("each write of a batch has the result or error that it has alone", async (t) => {
  const [client, batches] = [connect(), sentBatches(t)];
  const writes = (tag) => [
    () => client.put(`${tag}new`, Uint8Array.of(255)), () => client.put(`${tag}old`, "v"), () => client.increment(`${tag}count`, 2n ** 60n),
    () => client.put(`${tag}text`, "v", { condition: kv.ifMissing() }), () => client.increment(`${tag}text`), () => client.delete(`${tag}gone`),
    () => client.delete(`${tag}none`), () => client.increment(`${tag}low`, 2, { max: 1 }), () => client.put(tag + "k".repeat(2000), "v"),
    () => client.put("", "v"), () => client.put(`${tag}leased`, "v", { lease: "nonsense" }), () => client.put(`${tag}ttl`, "v", { ttlMs: 1e20 }),
  ];
  for (const count of [8, 12]) { // the node refuses the second batch as a whole
    const [one, all] = [`{w}one${count}/`, `{w}all${count}/`];
    for (const tag of [one, all]) for (const name of ["old", "text", "gone"]) await client.put(tag + name, "text");
    const alone = [];
    for (const write of writes(one).slice(0, count)) alone.push(...await Promise.allSettled([write()]));
    batches.length = 0;
    const together = await Promise.allSettled(writes(all).slice(0, count).map((write) => write()));
    assert.deepEqual(together.map(shown), alone.map(shown));
    assert.equal(together[3].reason.version, (await client.getEntry(`${all}text`)).version);
    assert.ok(batches.some((keys) => keys.length >= 8));
  }
});

test("concurrent increments of one key each count once, and precede a later write", async () => {
  const client = connect();
  await client.put("writes/count", "0");
  const sums = await Promise.all(Array.from({ length: 250 }, () => client.increment("writes/count")));
  assert.equal(new Set(sums.map(({ value }) => value)).size, 250);
  assert.equal((await client.increment("writes/count")).value, 251n);
});

test("a batch has one shard, at most 100 writes, and a small body", async (t) => {
  const [node, client] = await withShards(t);
  await putAll(client, ["{a}1", "{c}1", "{a}2", "{c}2"]);
  assert.deepEqual(sent(node), ["{a}1{a}2", "{c}1{c}2"]);
  const sizes = async (values) => {
    await Promise.all(values.map((value) => client.put("{a}", value)));
    return node.calls.splice(0).map(({ keys }) => keys.length).sort();
  };
  assert.deepEqual(await sizes(Array(230).fill("v")), [100, 100, 30]);
  assert.deepEqual(await sizes(["v", "v".repeat(100_000), "v"]), [1, 2]);
  assert.deepEqual(await sizes(Array(4).fill("\0".repeat(5000))), [2, 2]);
});

test("writes with options of their own, or of a client that cannot share them, go alone", async (t) => {
  const own = [{ signal: new AbortController().signal }, { timeoutMs: 50_000 }, { idempotencyKey: "k" }, { session: new kv.Session() }, { lease: "7-1-1-5000" }];
  for (const [ofClient, ofCall] of [...own.map((options) => [{}, options]), [{ exactlyOnce: false }], [{ checkCluster: false }], [{ fetch }]]) {
    const [node, client] = await withShards(t, ofClient);
    await putAll(client, ["{a}1", "{a}2"], ofCall);
    assert.deepEqual(sent(node), ["{a}1", "{a}2"]);
  }
});

test("a batch is resent unchanged, and no write returns before its last attempt", async (t) => {
  const [node, client] = await withShards(t);
  node.handle = ({ response }) => node.calls.length === 1 && response.end(JSON.stringify({ results: [found(""), failed(503, "unavailable")] }));
  let hasReturned = false;
  const puts = Promise.all([client.put("{a}1", "v").then(() => (hasReturned = true)), client.put("{a}2", "v")]);
  await eventually(() => node.calls.length === 2);
  const [first, second] = node.calls.map(({ request, body }) => [request.headers["idempotency-key"], body]);
  assert.deepEqual([second, hasReturned], [first, false]);
  assert.match(first[0], /^fixed-order:/);
  echo(node.calls[1]);
  await puts;
});

test("a refused batch's writes go singly, unless an attempt can have run", async (t) => {
  const [node, client] = await withShards(t);
  const refuseBatches = (call) => (call.keys.length > 1 ? call.response.writeHead(413).end() : echo(call));
  node.handle = refuseBatches;
  await putAll(client, ["{a}1", "{a}2"]);
  assert.deepEqual(sent(node), ["{a}1", "{a}1{a}2", "{a}2"]);

  node.handle = (call) => (node.calls.length === 1 ? call.response.writeHead(502).end() : refuseBatches(call));
  const [one, other] = await Promise.all(["{a}1", "{a}2"].map((key) => client.put(key, "v").then(assert.fail, (error) => error)));
  assert.ok(one instanceof kv.UnknownOutcome && other instanceof kv.UnknownOutcome && one !== other);
  assert.ok(one.cause instanceof kv.TooLarge);
  assert.deepEqual(sent(node), ["{a}1{a}2", "{a}1{a}2"]);
});

test("batched writes time out with an unknown outcome", async (t) => {
  const [node, client] = await withShards(t, { timeoutMs: 2000 });
  node.handle = ignore;
  await Promise.all(["{a}1", "{a}2"].map((key) => assert.rejects(client.put(key, "v"), kv.UnknownOutcome)));
  assert.deepEqual(new Set(sent(node)), new Set(["{a}1{a}2"]));
});

test("an option of the wrong type fails only its own call", async () => {
  const client = connect();
  await client.get("first");
  const queue = client.queue("writes/typed");
  const calls = [(options) => client.put("{w}typed", "v", options), (options) => queue.add("v", options)];
  for (const call of calls) {
    for (const contentType of [null, 5]) await Promise.all([call({}), assert.rejects(call({ contentType }), /TypeError: contentType must be a string/)]);
  }
  for (const options of [{ lease: 5 }, { condition: { if_match: null } }]) await Promise.all([calls[0]({}), assert.rejects(calls[0](options), TypeError)]);
});

test("a key that has failed in a batch, as a locked one does, goes alone until it succeeds", async (t) => {
  const [node, client] = await withShards(t, { timeoutMs: 2000 });
  const [all, locked] = [["{a}1", "{a}2", "{a}3"], new Set(["{a}1"])];
  node.handle = ({ keys, response }) => response.end(JSON.stringify({ results: keys.map((key) => (locked.has(key) ? failed(503, "unavailable") : found(""))) }));
  await assert.rejects(putAll(client, all), kv.Unavailable);
  node.calls.length = 0;
  const stalled = client.put("{a}1", "v");
  await putAll(client, all.slice(1));
  locked.clear();
  await stalled;
  assert.deepEqual(new Set(sent(node)), new Set(["{a}1", "{a}2{a}3"]));
  await putAll(client, all);
  assert.deepEqual(sent(node), [all.join("")]);
});
