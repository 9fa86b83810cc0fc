// What only the client for Node does.
import assert from "node:assert/strict";
import dns from "node:dns";
import http from "node:http";
import { createRequire } from "node:module";
import { test } from "node:test";
import timers from "node:timers";
import * as withFetch from "distrikv/fetch";
import * as forNode from "distrikv/node";
import { connect, eventually, kv, skipTime } from "./cluster.js";
import { echo, ignore, mockNode, twoShards } from "./mock_node.js";

const getAll = (client, keys, options) => Promise.all(keys.map((key) => client.get(key, options)));
/** Stops the client's timers, so that a busy machine cannot make a batch look silent. */
const stopTimers = (t) => t.mock.method(globalThis, "setTimeout", ignore);

test("all entry points export the same objects, except for the Client with fetch", () => {
  const require = createRequire(import.meta.url);
  for (const [one, other, plain] of [[withFetch, forNode, kv], ["distrikv/fetch", "distrikv/node", "distrikv"].map(require)]) {
    assert.equal(plain, other);
    assert.deepEqual(Object.keys({ ...one, ...other }).filter((name) => one[name] !== other[name]), ["Client"]);
    class Own extends other.Client {}
    const classes = [one.Client, other.Client, Own];
    const instances = [...classes.map((Client) => new Client({ nodes: "http://localhost" })), {}];
    assert.deepEqual(instances.map((instance) => classes.filter((Class) => instance instanceof Class).length), [2, 2, 3, 0]);
  }
});

test("clients share their connections, and use neither fetch nor the global agent", async (t) => {
  t.mock.method(globalThis, "fetch", assert.fail);
  t.mock.method(http.globalAgent, "addRequest", assert.fail);
  const node = await mockNode(t);
  for (let count = 0; count < 5; count++) await connect({ nodes: node.url }).get("k");
  assert.equal(new Set(node.calls.map(({ request }) => request.socket)).size, 1);
  const agent = new http.Agent({ keepAlive: true });
  const { mock } = t.mock.method(agent, "createConnection");
  await connect({ nodes: node.url, agent }).get("k");
  assert.equal(mock.callCount(), 1);
  assert.throws(() => connect({ agent, fetch }), /either agent or fetch/);
});

test("a retry after silence uses another address of the host name, although connections to the first are idle", async (t) => {
  const first = await mockNode(t);
  const { port } = new URL(first.url);
  const second = await mockNode(t, echo, "127.0.0.254", port);
  t.mock.method(dns, "lookup", (_, __, callback) => callback(null, [first, second].map(({ url }) => ({ address: new URL(url).hostname, family: 4 }))));
  const client = connect({ nodes: `http://nodes.test:${port}`, timeoutMs: 4000, checkCluster: false });
  await Promise.all(Array.from({ length: 8 }, () => client.getMany(["k"])));
  const [silent, sound] = first.calls.length > 0 ? [first, second] : [second, first];
  silent.handle = ignore;
  assert.deepEqual([await client.get("k"), sound.calls.length], ["k", 1]);
});

test("a lock takes five requests, and its release leaves the wait for its key open until the lease is revoked", async (t) => {
  const isWait = ({ request }) => request.method === "GET";
  const [replies, wasOpen] = [{ "POST /v1/leases": 201, "PUT /v1/kv/k": 201, "DELETE /v1/leases/id": 204 }, []];
  let answersWait = true;
  const node = await mockNode(t, (call) => {
    const [{ method, url }, wait] = [call.request, node.calls.findLast(isWait)];
    if (isWait(call)) return;
    if (url !== "/v1/batch") return call.response.writeHead(replies[`${method} ${url.split("?")[0]}`], { ETag: '"1-1"' }).end("id");
    wasOpen.push(!wait.request.socket.destroyed);
    if (answersWait) wait.response.writeHead(404).end(JSON.stringify({ error: { code: "not_found" } }));
    echo(call);
  });
  const agent = new http.Agent({ keepAlive: true });
  const { mock } = t.mock.method(agent, "createConnection");
  const client = connect({ nodes: node.url, agent, checkCluster: false });
  const lockAndRelease = async () => {
    const before = node.calls.length;
    const lock = await client.lock("k", { ttlMs: 3_600_000 });
    await eventually(() => node.calls.slice(before).some(isWait));
    const released = lock.release();
    assert.deepEqual([lock.held(), lock.signal.reason.code], [false, "lease_ended"]);
    await released;
  };
  for (let count = 0; count < 5; count++) await lockAndRelease();
  assert.deepEqual([node.calls.length, mock.callCount(), wasOpen], [25, 2, Array(5).fill(true)]);
  answersWait = false;
  await lockAndRelease();
  await node.calls.findLast(isWait).closed;
});

test("concurrent gets with equal options share a request", async (t) => {
  stopTimers(t);
  const node = await mockNode(t);
  const client = connect({ nodes: node.url });
  const groups = { a: {}, b: { fromReplica: true }, c: { timeoutMs: 50_000 }, d: { session: new kv.Session("1;") }, e: { session: new kv.Session() } };
  await Promise.all(Object.entries(groups).map(([name, options]) => getAll(client, [name, name], options)));
  assert.deepEqual(node.calls.map(({ keys, body, request }) => [keys.join(""), body.read, request.headers["x-session"]].join()).sort(),
    ["aa,,", "bb,replica,", "cc,,", "dd,,1;", "ee,,new"]);
  const keys = Array.from({ length: 600 }, (_, number) => String(number));
  assert.deepEqual(await getAll(client, keys), keys);
  assert.equal(node.calls.length, 5 + 6);
});

test("each get has its own result, also beside an invalid key or in a full reply", async () => {
  const client = connect();
  const large = "x".repeat(9 << 20);
  await Promise.all([client.put("own/large", large), client.put("own/small", "v")]);
  const outcomes = await Promise.allSettled(["own/small", "", "own/none", "k".repeat(1000)].map((key) => client.get(key)));
  const alone = (key) => client.get(key).then(assert.fail, ({ name }) => name);
  assert.deepEqual(outcomes.map(({ value, reason }) => value ?? reason?.name), ["v", await alone(""), undefined, await alone("k".repeat(1000))]);
  assert.deepEqual((await getAll(connect(), ["own/large", "own/large", "own/small"])).map(({ length }) => length), [large.length, large.length, 1]);
  await client.delete("own/large");
});

test("gets go singly after a proxy's 413", async (t) => {
  const node = await mockNode(t, (call) => (call.keys.length > 1 ? call.response.writeHead(413).end() : echo(call)));
  assert.deepEqual(await getAll(connect({ nodes: node.url }), ["a", "b"]), ["a", "b"]);
});

test("a get from a dead shard holds no others", async (t) => {
  const node = await mockNode(t, (call) => call.keys.includes("dead") || echo(call));
  const client = connect({ nodes: node.url, timeoutMs: 300_000 });
  const controller = new AbortController();
  const dead = client.get("dead", { signal: controller.signal });
  assert.deepEqual(await getAll(client, ["a", "b"]), ["a", "b"]);
  controller.abort("enough");
  await assert.rejects(dead, (reason) => reason === "enough");
});

for (const checkCluster of [true, false]) {
  test(`a stalled shard's gets stay out of batches until it answers, ${checkCluster ? "with" : "without"} a topology`, async (t) => {
    const isDead = ({ keys }) => keys.some((key) => key.startsWith("{c}"));
    const node = Object.assign(await mockNode(t, (call) => isDead(call) || echo(call)), { describe: twoShards });
    const client = connect({ nodes: node.url, checkCluster, timeoutMs: 300_000 });
    /** Gives up on the dead key. Returns whether it shared a request with the others. */
    async function isBatched(others, dead) {
      const controller = new AbortController();
      const start = (key) => client.get(key, { signal: controller.signal }).catch(ignore);
      const [sound, stalled] = [others.map(start), start(dead)];
      const request = () => node.calls.find(({ keys }) => keys.includes(dead));
      await eventually(request);
      if (request().keys.length === 1) assert.deepEqual(await Promise.all(sound), others);
      skipTime(t, 60_000); // far longer than any success
      controller.abort();
      await stalled;
      await timers.promises.setTimeout(1100); // the client reads the topology, or gives that up
      return request().keys.length > 1;
    }
    assert.equal(await isBatched(["a"], "{c}1"), true);
    await client.get("a");
    skipTime(t, 3000);
    assert.equal(await isBatched(["a", "{a}"], "{c}2"), false);
    assert.equal(node.calls.some(({ keys }) => keys.join() === "a,{a}"), checkCluster);
    skipTime(t, 60_000);
    assert.equal(await isBatched(["a"], "{c}3"), false);
    skipTime(t, 60_000);
    node.handle = echo;
    await client.get("{c}4");
    await getAll(client, ["a", "{c}5"]);
    assert.ok(node.calls.some(({ keys }) => keys.join() === "a,{c}5"));
  });
}

test("a scan that is no slower than the successes does not stop the batching", async (t) => {
  stopTimers(t);
  let now = performance.now();
  for (const clock of [performance, Date]) t.mock.method(clock, "now", () => now);
  const controller = new AbortController();
  const node = await mockNode(t, (call) => ((now += 1000), call.keys.length > 0 ? echo(call) : controller.abort()));
  const client = connect({ nodes: node.url });
  await client.get("slow");
  await assert.rejects(client.count("", { signal: controller.signal }), { name: "AbortError" });
  await getAll(client, ["a", "b"]);
  assert.deepEqual(node.calls.at(-1).keys, ["a", "b"]);
});

test("a signal ends only its own get, and the last one ends the request", async (t) => {
  stopTimers(t);
  const [first, second] = [new AbortController(), new AbortController()];
  const node = await mockNode(t, () => first.abort("first"));
  const client = connect({ nodes: node.url });
  const other = client.get("other");
  await assert.rejects(client.get("k", { signal: first.signal }), (reason) => reason === "first");
  echo(node.calls[0]);
  assert.equal(await other, "other");
  node.handle = () => second.abort("second");
  await assert.rejects(getAll(client, ["a", "b"], { signal: second.signal }), (reason) => reason === "second");
  await node.calls[1].closed;
});

test("an abort resets the connection, so that the node cannot take it for a half-close", async (t) => {
  const controller = new AbortController();
  let code;
  const node = await mockNode(t, ({ request }) => (request.socket.on("error", (error) => ({ code } = error)), controller.abort()));
  await assert.rejects(connect({ nodes: node.url }).put("k", "v", { signal: controller.signal }), { name: "AbortError" });
  await node.calls[0].closed;
  assert.equal(code, "ECONNRESET");
});

test("batched gets time out, also while they wait for a connection", async (t) => {
  const node = await mockNode(t, ignore);
  await assert.rejects(getAll(connect({ nodes: node.url, timeoutMs: 100 }), ["a", "b"]), kv.Unavailable);
  const client = connect({ nodes: node.url, maxConnections: 1 });
  const put = client.put("put", "v");
  await assert.rejects(getAll(client, ["a", "b"], { timeoutMs: 50 }), { name: "Unavailable", message: /not sent/ });
  const held = () => node.calls.find(({ keys }) => keys.includes("put"));
  await eventually(held);
  echo(held());
  await put;
});

test("gets and their retries need no tick of fake timers", async (t) => {
  const node = await mockNode(t, (call) => (node.calls.length < 3 ? call.response.writeHead(429).end() : echo(call)));
  const { Client } = createRequire(import.meta.url)("distrikv/node"); // CommonJS sees a later change of node:timers
  t.mock.timers.enable();
  assert.deepEqual(await getAll(new Client({ nodes: node.url }), ["a", "b"]), ["a", "b"]);
  assert.deepEqual(node.calls[0].keys, ["a", "b"]);
});

test("requests have a User-Agent, as those of fetch do", async (t) => {
  const node = await mockNode(t);
  await connect({ nodes: node.url }).get("k");
  assert.equal(node.calls[0].request.headers["user-agent"], "distrikv");
});
