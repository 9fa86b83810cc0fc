// The stream of Node's client, with a mock.
import assert from "node:assert/strict";
import http from "node:http";
import net from "node:net";
import { test } from "node:test";
import * as withFetch from "distrikv/fetch";
import { eventually, kv, outputOf, skipTime } from "./cluster.js";
import { echo, ignore } from "./mock_node.js";
import { serve, streamingNode } from "./mock_stream.js";

const [TOO_LARGE, OVERLOADED, REPEAT] = [4, 6, 21];
const numbers = (count, prefix = "") => Array.from({ length: count }, (_, number) => prefix + number);
const isEnough = (reason) => reason === "enough";
/** With an agent of its own, it shares no stream with an earlier test whose mock had the same port. */
const connect = (node, options) => new kv.Client({ nodes: node.url, timeoutMs: 60_000, agent: new http.Agent({ keepAlive: true }), ...options });

/** A mock, and a client whose stream is open. */
async function opened(t, options) {
  const node = await streamingNode(t);
  const client = connect(node, options);
  await client.get("first");
  node.carried.length = 0;
  return [node, client];
}

test("the calls of all clients with one agent and token share a stream, on the connection of the first check", async (t) => {
  const [node, agent] = [await streamingNode(t), new http.Agent({ keepAlive: true })];
  const { mock } = t.mock.method(agent, "createConnection");
  const options = { nodes: `${node.url.replace("127.0.0.1", "localhost")}/kv`, agent, token: "ada" };
  const client = connect(node, options);
  await client.get("first");
  assert.equal(mock.callCount(), 1);
  await Promise.all([client.put("k", "v", { signal: AbortSignal.timeout(60_000) }), client.transact((txn) => txn.put("k", "v"))]);
  await connect(node, { ...options, nodes: () => [options.nodes] }).get("k", { timeoutMs: 50_000 });
  await connect(node, { ...options, token: "bob" }).get("k");
  assert.deepEqual(node.upgrades.map(({ url, headers }) => [url, headers.authorization, headers["user-agent"]]),
    [["/kv/v1/stream", "Bearer ada", "distrikv"], ["/kv/v1/stream", "Bearer bob", "distrikv"]]);
  assert.deepEqual([node.carried.length, node.calls], [5, []]);
});

test("some clients, and a node that does not offer the stream, get no upgrade", async (t) => {
  const node = await streamingNode(t);
  const nodes = node.url.replace("127.0.0.1", "localhost");
  for (const options of [{ stream: false }, { checkCluster: false }, { fetch }, { token: () => "t" }]) await new kv.Client({ nodes, ...options }).get("k");
  await new withFetch.Client({ nodes }).get("k");
  node.topology.stream = undefined;
  await connect(node).get("k");
  assert.deepEqual([node.upgrades, node.calls.length], [[], 6]);
});

test("after a refused upgrade, calls are plain requests within their own limit, and the client asks again rarely", async (t) => {
  const [node, client] = await opened(t, { maxConnections: 2, exactlyOnce: false });
  const { upgrade } = node;
  node.upgrade = (_, socket) => socket.end("HTTP/1.1 426 Upgrade Required\r\nContent-Length: 0\r\n\r\n");
  for (let round = 0; round < 3; round++) {
    skipTime(t, 5000);
    await Promise.all(numbers(20).map((key) => client.put(key, "v")));
  }
  assert.deepEqual([node.upgrades.length, node.calls.length], [2, 60]);
  assert.ok(new Set(node.calls.map(({ request }) => request.socket)).size <= 3);
  node.upgrade = upgrade;
  skipTime(t, 60_000);
  await client.get("k");
  assert.equal(node.carried.length, 1);
});

test("a proxy that drops or ignores the upgrade fails no call", async (t) => {
  for (const upgrade of [(_, socket) => socket.destroy(), ignore]) {
    const node = Object.assign(await streamingNode(t), { upgrade });
    assert.equal(await connect(node, { timeoutMs: 4000 }).get("k"), "k");
  }
});

test("a process that was suspended opens a new stream, for which all its calls wait", async (t) => {
  const [node, client] = await opened(t);
  node.carry = (call) => call.stream === node.streams[0] || serve(call);
  skipTime(t, 13_000);
  const { upgrade } = node;
  let more;
  node.upgrade = (request, socket) => {
    skipTime(t, 1000); // the application blocks the event loop
    more = client.put("more", "v");
    upgrade(request, socket);
  };
  await Promise.all(numbers(299).map((key) => client.put(key, "v")));
  await more;
  assert.deepEqual([node.streams.length, node.carried.length, node.calls], [2, 300, []]);
  await node.streams[0].closed;
});

test("an idle stream closes, and keeps no process alive, but one with an open call does", async (t) => {
  const [node] = await opened(t);
  skipTime(t, 4000);
  await node.streams[0].closed;
  node.carry = (call) => setTimeout(serve, 20, call);
  // Without the timers that are long or that close it, a stream that kept the program alive would do so for ever.
  assert.equal(await outputOf(`
    globalThis.setTimeout = () => undefined;
    const client = new Client({ nodes: "${node.url}" });
    console.log(await client.get("a"), await client.get("b"));`), "a b\n");
  node.upgrade = ignore;
  assert.equal(await outputOf(`
    await new Client({ nodes: "${node.url}" }).get("k", { signal: AbortSignal.timeout(500) }).catch(({ name }) => console.log(name));`), "TimeoutError\n");
});

test("a call that the node sends back goes as a plain request, with the same idempotency key", async (t) => {
  const [node, client] = await opened(t);
  for (const code of [TOO_LARGE, REPEAT]) {
    node.carry = ({ fail }) => fail(code);
    await client.put("k", "v");
    assert.equal(node.calls.at(-1).request.headers["idempotency-key"], node.carried.at(-1).name);
  }
  await client.put("k", "v".repeat(17_000));
  await client.getMany(numbers(300));
  await client.execute([kv.op.put("k", "v"), kv.op.get("k")]);
  assert.deepEqual([node.carried.length, node.calls.length, node.streams.length], [2, 5, 1]);
});

test("a write is resent with its key after a refusal or a lost connection, and has a deadline on the node's clock", async (t) => {
  const [node, client] = await opened(t);
  const steps = [({ fail }) => ((node.timeMs = 2 ** 31), fail(OVERLOADED)), ({ stream }) => stream.terminate(), ({ stream }) => stream.send(Buffer.of(0x91))];
  node.carry = (call) => (steps.shift() ?? serve)(call);
  await client.put("k", "v");
  assert.deepEqual([node.carried.length, new Set(node.carried.map(({ name }) => name)).size], [4, 1]);
  assert.deepEqual(node.carried.slice(0, 2).map(({ deadlineMs }) => deadlineMs > 2 ** 31), [false, true]);
  await Promise.all(numbers(50).map((key) => client.put(key, "v")));
  assert.equal(new Set(node.carried.map(({ name }) => name)).size, 51);
});

test("a write without an idempotency key is resent after the node's close frame, but not after another end", async (t) => {
  for (const [code, reason, isResent] of [[1000, "answered", true], [1001, "answered", true], [1008, "answered", true], [1011, "answered"], [1000], [1001]]) {
    const [node, client] = await opened(t, { exactlyOnce: false });
    node.carry = ({ stream }) => ((node.carry = serve), stream.close(code, reason));
    await (isResent ? client.put("k", "v") : assert.rejects(client.put("k", "v"), kv.UnknownOutcome));
    assert.equal(node.carried.length + node.calls.length, isResent ? 2 : 1);
  }
});

test("an abort or a timeout cancels only its own call, and one that has not left is never sent", async (t) => {
  const [node, client] = await opened(t, { exactlyOnce: false });
  const [early, late] = [new AbortController(), new AbortController()];
  node.carry = ({ key }) => key === "aborted" && late.abort("enough");
  const other = client.put("other", "v");
  const unsent = assert.rejects(client.put("unsent", "v", { signal: early.signal }), isEnough);
  early.abort("enough");
  await Promise.all([unsent, assert.rejects(client.put("aborted", "v", { signal: late.signal }), isEnough),
    assert.rejects(client.put("timed out", "v", { timeoutMs: 1000 }), kv.UnknownOutcome)]);
  await eventually(() => node.cancels.length === 2);
  assert.deepEqual([node.carried.map(({ key }) => key), node.cancels], [["other", "aborted", "timed out"], node.carried.slice(1).map(({ id }) => id)]);
  serve(node.carried[0]);
  await other;
});

test("an aborted write resets the connection if the node ignores a ping", async (t) => {
  for (const abortMs of [0, 600]) {
    const [node, client] = await opened(t);
    const [controller, reset] = [new AbortController(), t.mock.method(net.Socket.prototype, "resetAndDestroy")];
    node.streams[0].pong = ignore;
    node.carry = () => setTimeout(() => controller.abort("enough"), abortMs);
    await assert.rejects(client.put("k", "v", { signal: controller.signal }), isEnough);
    await node.streams[0].closed;
    assert.equal(reset.mock.callCount(), 1);
    reset.mock.restore();
  }
});

test("a write that is aborted in a large burst fails no other", async (t) => {
  const [node, client] = await opened(t, { exactlyOnce: false });
  const controller = new AbortController();
  node.carry = () => node.carried.length === 11 && controller.abort("enough");
  const others = Promise.all(numbers(10).map((key) => client.put(key, "v".repeat(10_000))));
  await assert.rejects(client.put("k", "v", { signal: controller.signal }), isEnough);
  node.carried.forEach(serve);
  await others;
});

test("behind a load balancer, a retry after silence takes a new stream, although the old one serves other calls", async (t) => {
  const [node, client] = await opened(t);
  node.carry = (call) => (call.key === "k" && call.stream === node.streams[0]) || serve(call);
  let value;
  void client.get("k", { timeoutMs: 4000 }).then((found) => (value = found));
  await eventually(async () => (await client.get("other"), value));
  await node.streams[0].closed;
});

test("impatient callers leave a stream that serves nobody", async (t) => {
  const [node, client] = await opened(t);
  node.carry = (call) => call.stream === node.streams[0] || serve(call);
  await eventually(() => client.put("k", "v", { signal: AbortSignal.timeout(50) }).catch(ignore));
});

test("a call is not silent while the calls ahead of it succeed", async (t) => {
  const [node, client] = await opened(t, { timeoutMs: 4000 });
  node.carry = (call) => setTimeout(serve, 100 * node.carried.length, call);
  await Promise.all(numbers(20).map((key) => client.put(key, "v")));
  assert.equal(node.carried.length, 20);
});

test("any number of calls to a dead shard delay no others, and only some are open", async (t) => {
  const [node, client] = await opened(t, { maxConnections: 4, yieldStalledCalls: true, timeoutMs: 1000 });
  node.topology.shards = [{ name: "sound", slots: [[0, 8191]] }, { name: "dead", slots: [[8192, 16383]] }];
  const isDead = ({ key }) => key.startsWith("{c}");
  node.carry = (call) => isDead(call) || serve(call);
  const puts = numbers(2000, "{c}").map((key) => client.put(key, "v", { timeoutMs: 300_000 }));
  assert.equal(await client.get("a", { timeoutMs: 60_000 }), "a");
  const held = node.carried.filter(isDead);
  assert.ok(held.length <= 4 * 4 * 15, `${held.length} calls`);
  [node.carry, node.handle] = [serve, echo];
  held.forEach(serve);
  await Promise.all(puts);
});

test("the client follows a new primary once a message has a newer topology version", async (t) => {
  const [a, b] = [await streamingNode(t), await streamingNode(t)];
  const nodes = Object.entries({ a, b }).map(([name, { url }]) => ({ name, http: new URL(url).host }));
  const client = connect(a, { nodes: [a.url, b.url] });
  for (const [version, primary, node] of [[1, "a", a], [2, "b", b]]) {
    a.topology = b.topology = { ...a.topology, version, nodes, shards: [{ primary, slots: [[0, 16383]] }] };
    await eventually(async () => {
      node.carried.length = 0;
      for (const key of numbers(6)) await client.get(key);
      return node.carried.length === 6;
    });
  }
});

test("a session with a number beyond 64 bits takes a plain request, also if it has changed since the call began", async (t) => {
  const [node, client] = await opened(t);
  const [huge, session] = ["9".repeat(20), new kv.Session()];
  const gets = [new kv.Session(`${huge};`), session, undefined].map((one) => client.get("k", { session: one }));
  session.merge(`1;1:1-${huge}`);
  assert.deepEqual([await Promise.all(gets), node.calls.length, node.carried.length], [["k", "k", "k"], 2, 1]);
});

test("an idempotency key that is a number takes a plain request", async (t) => {
  const [node, client] = await opened(t);
  await client.put("k", "v", { idempotencyKey: 42 });
  assert.deepEqual([node.carried, node.calls[0].request.headers["idempotency-key"]], [[], "42"]);
});

test("a timeout of null is the client's", async (t) => {
  const [, client] = await opened(t);
  assert.equal(await client.get("k", { timeoutMs: null }), "k");
});

test("a caller may reuse its array of operations at once", async (t) => {
  const [node, client] = await opened(t);
  for (const method of ["execute", "executeAtomically"]) {
    const operations = [kv.op.put("k", "v")];
    const results = client[method](operations);
    operations.length = 0;
    assert.equal((await results).length, 1);
  }
  assert.deepEqual([node.carried.length, node.streams.length], [2, 1]);
});

test("a failed check of a prefix has no version", async (t) => {
  const [node, client] = await opened(t);
  node.carry = ({ reply }) => reply([[14, "changed", 7, 8]]);
  await assert.rejects(client.executeAtomically([kv.op.checkPrefix("p", "1-1")]), { name: "ConditionFailed", version: undefined });
});

test("slow commits do not take a new stream each", async (t) => {
  const [node, client] = await opened(t);
  node.carry = (call) => setTimeout(serve, 450, call);
  for (const key of numbers(5)) await client.put(key, "v");
  assert.ok(node.streams.length <= 4, `${node.streams.length} streams`);
});

test("a call still times out after fake timers have come and gone", async (t) => {
  const [node, client] = await opened(t);
  const { setTimeout: realSetTimeout } = globalThis;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  await new Promise((resolve) => realSetTimeout(resolve, 150));
  t.mock.timers.reset();
  node.carry = node.handle = ignore;
  await assert.rejects(client.get("k", { timeoutMs: 1000, signal: AbortSignal.timeout(30_000) }), kv.Unavailable);
});

test("an agent may add its own lookup", async (t) => {
  const [node, agent, hasLookup] = [await streamingNode(t), new http.Agent(), []];
  agent.createConnection = (options) => (hasLookup.push("lookup" in options), net.createConnection(options));
  await connect(node, { agent }).get("k");
  assert.deepEqual(hasLookup, [false, false]);
});
