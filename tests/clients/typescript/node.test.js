// What only the client for Node does.
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import http from "node:http";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { test } from "node:test";
import * as withFetch from "distrikv/fetch";
import * as forNode from "distrikv/node";
import { connect, eventually, kv } from "./cluster.js";
import { echo, ignore, mockNode } from "./mock_node.js";

const getAll = (client, keys, options) => Promise.all(keys.map((key) => client.get(key, options)));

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

test("a transaction on one key is a get and a conditional put, which is repeated if the key has changed", async (t) => {
  const failures = [{ status: 412, error: { code: "condition_failed", message: "changed" } }];
  const node = await mockNode(t, (call) => {
    const failure = call.body.operations[0].op === "put" && failures.pop();
    return failure ? call.response.writeHead(failure.status).end(JSON.stringify({ results: [failure] })) : echo(call);
  });
  const append = () => connect({ nodes: node.url }).transact(async (txn) => txn.put("k", `${await txn.get("k")}!`));
  await append();
  const steps = [[{ op: "get", key: "k" }], [{ op: "put", key: "k", if_match: '"1-1"', value: "k!" }]];
  assert.deepEqual(node.calls.map(({ body }) => body.operations), [...steps, ...steps]);
  failures.push({ status: 507, error: { code: "disk_full", message: "full" } });
  await assert.rejects(append(), { name: "DiskFull", operation: 0 });
});

test("each get has its own result, also beside an invalid key or a large value", async () => {
  const client = connect();
  const large = "x".repeat(9 << 20);
  await Promise.all([client.put("own/large", large), client.put("own/small", "v")]);
  const outcomes = await Promise.allSettled(["own/small", "", "own/none", "k".repeat(1000)].map((key) => client.get(key)));
  const alone = (key) => client.get(key).then(assert.fail, ({ name }) => name);
  assert.deepEqual(outcomes.map(({ value, reason }) => value ?? reason?.name), ["v", await alone(""), undefined, await alone("k".repeat(1000))]);
  assert.deepEqual((await getAll(connect(), ["own/large", "own/large", "own/small"])).map(({ length }) => length), [large.length, large.length, 1]);
  await client.delete("own/large");
});

test("an abort resets the connection, so that the node cannot take it for a half-close", async (t) => {
  const controller = new AbortController();
  let code;
  const node = await mockNode(t, ({ request }) => (request.socket.on("error", (error) => ({ code } = error)), controller.abort()));
  await assert.rejects(connect({ nodes: node.url }).put("k", "v", { signal: controller.signal }), { name: "AbortError" });
  await node.calls[0].closed;
  assert.equal(code, "ECONNRESET");
});

test("gets and their retries need no tick of fake timers", async (t) => {
  const node = await mockNode(t, (call) => (node.calls.length < 3 ? call.response.writeHead(429).end() : echo(call)));
  const { Client } = createRequire(import.meta.url)("distrikv/node"); // CommonJS sees a later change of node:timers
  t.mock.timers.enable();
  assert.deepEqual(await getAll(new Client({ nodes: node.url }), ["a", "b"]), ["a", "b"]);
});

test("requests have a User-Agent, as those of fetch do", async (t) => {
  const node = await mockNode(t);
  await connect({ nodes: node.url }).get("k");
  assert.equal(node.calls[0].request.headers["user-agent"], "distrikv");
});

test("a worker that stops gives back the jobs of an answer that was under way", async (t) => {
  const answer = `${JSON.stringify({ jobs: [{ id: "1", receipt: "r", try: 1, size: 3 }] })}\njob`;
  const [stop, requests, ran] = [new AbortController(), [], []];
  // The answer to the take crosses the worker's close.
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.on("error", ignore).once("data", (request) => {
    const reply = (body) => socket.end(`HTTP/1.1 ${body ? 200 : 204} OK\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    if (requests.push(String(request).split(" ")[1]) > 1) return reply("");
    socket.on("end", () => reply(answer));
    return stop.abort();
  }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const client = connect({ nodes: `http://127.0.0.1:${server.address().port}`, checkCluster: false });
  await client.queue("mail").work(({ value }) => { ran.push(value); }, { signal: stop.signal });
  assert.deepEqual([ran, requests.slice(1)], [[], ["/v1/receipts/r?snooze=0ms"]]);
});
