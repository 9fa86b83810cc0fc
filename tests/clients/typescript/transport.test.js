// Silent nodes, late answers and broken connections, on real sockets. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { connect, entryPoint, eventually, kv, skipTime, urls } from "./cluster.js";
import { echo, found, ignore, mockNode } from "./mock_node.js";

const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** Resolves to the output once the program has ended by itself. */
async function outputOf(program) {
  const source = `import { Client } from "${entryPoint}"; ${program}`;
  return (await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", source], { timeout: 60_000 })).stdout;
}

test("a silent node delays one call, and is used again after any answer to a probe", async (t) => {
  const [silent, sound] = [await mockNode(t, ignore), await mockNode(t)];
  const client = connect({ nodes: [silent.url, sound.url], timeoutMs: 6000 });
  for (let round = 0; round < 4; round++) {
    for (let call = 0; call < 4; call++) assert.equal(await client.get("k"), "k");
    skipTime(t, 11_000);
  }
  assert.equal(silent.calls.length, 1);
  silent.handle = (call) => (call.keys.length > 0 ? echo(call) : call.response.writeHead(404).end());
  await eventually(async () => (skipTime(t, 500), await client.get("k"), silent.calls.length > 1));
});

test("an avoided node is used if no other is left", async (t) => {
  const reset = ({ response }) => response.destroy();
  const [first, second] = [await mockNode(t, reset), await mockNode(t)];
  const client = connect({ nodes: [first.url, second.url] });
  await eventually(async () => (await client.get("k"), first.calls.length > 0));
  [first.handle, second.handle] = [(call) => call.keys.length > 0 && echo(call), reset];
  assert.equal(await client.get("k"), "k");
});

test("a call that the only other node refuses reaches an avoided node that is back", async (t) => {
  const [restarted, cutOff] = [await mockNode(t, ({ response }) => response.destroy()), await mockNode(t)];
  const client = connect({ nodes: [restarted.url, cutOff.url], timeoutMs: 10_000 });
  await eventually(async () => (await client.get("k"), restarted.calls.length > 0));
  restarted.handle = echo;
  cutOff.handle = ({ response }) => response.writeHead(503).end(JSON.stringify({ error: { code: "unavailable", message: "no primary" } }));
  assert.equal(await client.get("k"), "k");
});

test("each of many concurrent calls asks every node before it asks one again", async (t) => {
  const asked = Array.from({ length: 30 }, () => []);
  const controller = new AbortController();
  const all = await Promise.all([0, 1, 2].map((number) => mockNode(t, ({ keys: [key], response }) => {
    asked[key]?.push(number);
    response.destroy();
    if (asked.every(({ length }) => length >= 6)) controller.abort();
  })));
  const client = connect({ nodes: all.map(({ url }) => url) });
  await Promise.allSettled(asked.map((_, key) => client.put(String(key), "v", { signal: controller.signal })));
  for (const order of asked) assert.deepEqual([order.slice(0, 3).sort(), order.slice(3, 6)], [[0, 1, 2], order.slice(0, 3)]);
});

test("errors explain a wrong port, a wrong scheme and a number given as text", async (t) => {
  const server = createServer((socket) => socket.on("error", ignore).once("data", () => socket.end("another protocol")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const put = (scheme) => connect({ nodes: `${scheme}://127.0.0.1:${server.address().port}`, exactlyOnce: false }).put("k", "v");
  await assert.rejects(put("http"), /the node's HTTP port/);
  await assert.rejects(put("https"), /does not use TLS/);
  assert.throws(() => connect({ timeoutMs: "500" }), /not the string "500"/);
});

test("probes, silent attempts and idle connections keep no process alive", async (t) => {
  const silent = await mockNode(t, ignore);
  const sound = await mockNode(t, (call) => echo({ ...call, keys: [`${silent.calls.length > 0} ${silent.probes.length > 0}`] }));
  assert.equal(await outputOf(`
    const client = new Client({ nodes: ["${silent.url}", "${sound.url}"], timeoutMs: 6000 });
    while (await client.get("k") === "false false");
    const { now } = Date;
    Date.now = () => now() + 11_000;
    while (await client.get("k") !== "true true");
    console.log("done");`), "done\n");
});

test("a late answer counts, and ends the retry", async (t) => {
  const node = await mockNode(t, () => node.calls.length === 2 && echo(node.calls[0]));
  assert.equal(await connect({ nodes: node.url, timeoutMs: 6000 }).get("k"), "k");
  await node.calls[1].closed;
});

test("an answer that arrives while the application blocks the event loop counts", async (t) => {
  const node = await mockNode(t, (call) => {
    call.response.on("finish", () => block(2100));
    echo(call);
  });
  assert.equal((await connect({ nodes: node.url, timeoutMs: 2000, exactlyOnce: false }).put("k", "v")).version, "1-1");
});

test("an upload is not repeated because the application has blocked the event loop", async (t) => {
  const node = await mockNode(t, ({ keys, response }) => {
    if (keys.length > 0) return node.calls.length === 1 && block(2600);
    setTimeout(() => response.end(), 50);
    if (node.probes.length === 2) echo(node.calls[0]);
  });
  await connect({ nodes: node.url, timeoutMs: 10_000 }).put("k", "x".repeat(1_000_000));
  assert.equal(node.calls.length, 1);
});

test("a body that is cut short or stalls is no value", async (t) => {
  const node = await mockNode(t, ({ response }) => {
    response.writeHead(200, { "ETag": '"1-1"', "Content-Length": 5 });
    if (node.calls.length > 2) response.end("whole");
    else response.write("who", () => node.calls.length === 1 && response.destroy());
  });
  assert.equal((await connect({ nodes: node.url, timeoutMs: 6000 }).wait("k")).value, "whole");
});

test("a write without an idempotency key is resent after a refused connection, but not after a reset", async (t) => {
  const node = await mockNode(t, ({ response }) => response.destroy());
  const first = [urls[0].replace(/\d+:8080/, "99:8080")];
  await assert.rejects(connect({ nodes: () => [first.pop() ?? node.url], exactlyOnce: false }).put("k", "v"), kv.UnknownOutcome);
  assert.equal(node.calls.length, 1);
});

test("an abort and the end of a watch close their connections", async (t) => {
  const controller = new AbortController();
  const node = await mockNode(t, () => controller.abort("enough"));
  const client = connect({ nodes: node.url });
  await assert.rejects(client.get("k", { signal: controller.signal }), (reason) => reason === "enough");
  node.handle = ({ response }) => response.writeHead(200, { "Content-Type": "text/event-stream" }).write("event: open\n\n");
  for await (const _ of client.watch("")) break;
  await Promise.all(node.calls.map(({ closed }) => closed));
});

test("a node's URL can have a path, and a token a final newline", async (t) => {
  const node = await mockNode(t);
  const nodes = `${node.url.replace("127.0.0.1", "localhost")}/kv/`;
  await connect({ nodes, token: "secret\n" }).get("k");
  assert.deepEqual(node.calls.map(({ request }) => [request.url, request.headers.authorization]), [["/kv/v1/batch", "Bearer secret"]]);
  await assert.rejects(connect({ nodes, token: "two\nlines" }).get("k"), TypeError);
});

test("a value shares no memory with other data, and damaged base64 is no value", async (t) => {
  const node = await mockNode(t, ({ keys, response }) => response.end(JSON.stringify({ results: [{ ...found(), value_b64: keys[0] }] })));
  const client = connect({ nodes: node.url });
  assert.deepEqual(new Uint8Array((await client.getEntry("/wA=")).valueBytes.buffer), Uint8Array.of(255, 0));
  await assert.rejects(client.getEntry("/w?="), { name: "InvalidCharacterError" });
});

test("processes that seed Math.random() alike share no idempotency key, also without WebCrypto", async () => {
  const program = `delete globalThis.crypto; Math.random = () => 0.5;
    console.log((await new Client({ nodes: "${urls[0]}", timeoutMs: 60_000 }).increment("seeded/${entryPoint}")).value);`;
  assert.deepEqual([await outputOf(program), await outputOf(program)], ["1n\n", "2n\n"]);
});
