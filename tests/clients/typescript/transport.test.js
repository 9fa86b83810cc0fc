// Silent nodes, late answers and broken connections, on real sockets. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import { createConnection, createServer } from "node:net";
import { test } from "node:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { connect, entryPoint, eventually, kv, outputOf, skipTime, urls } from "./cluster.js";
import { echo, found, ignore, mockNode } from "./mock_node.js";

const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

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
  const controllers = asked.map(() => new AbortController());
  const all = await Promise.all([0, 1, 2].map((number) => mockNode(t, ({ keys: [key], response }) => {
    asked[key]?.push(number);
    response.destroy();
    if (asked[key]?.length === 6) controllers[key].abort();
  })));
  const client = connect({ nodes: all.map(({ url }) => url) });
  await Promise.allSettled(asked.map((_, key) => client.put(String(key), "v", { signal: controllers[key].signal })));
  for (const order of asked) assert.deepEqual([order.slice(0, 3).sort(), order.slice(3, 6)], [[0, 1, 2], order.slice(0, 3)]);
});

test("errors explain a wrong port, a wrong scheme and a number given as text", async (t) => {
  const server = createServer((socket) => socket.on("error", ignore).once("data", () => socket.end("another protocol")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const put = (scheme) => connect({ nodes: `${scheme}://127.0.0.1:${server.address().port}`, exactlyOnce: false, timeoutMs: 10_000 }).put("k", "v");
  await assert.rejects(put("http"), /the node's HTTP port/);
  await assert.rejects(put("https"), /does not use TLS/);
  assert.throws(() => connect({ timeoutMs: "500" }), /not the string "500"/);
});

test("aborted calls keep no process alive", async (t) => {
  const silent = await mockNode(t, ignore);
  // With the long timers stretched, a program that waits for one never ends.
  assert.equal(await outputOf(`
    const real = setTimeout;
    globalThis.setTimeout = (react, ms) => real(react, ms > 1000 ? 1e6 : ms);
    const client = new Client({ nodes: "${silent.url}", checkCluster: false });
    const signal = AbortSignal.timeout(300);
    await Promise.allSettled(Array.from({ length: 20 }, () => [client.getMany(["k"], { signal }), client.put("k", "v", { signal })]).flat());
    console.log("done");`), "done\n");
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

/** Connection attempts to this URL get no answer, because the queue of its listener is full. */
async function unreachableUrl(t) {
  const stop = new Int32Array(new SharedArrayBuffer(4));
  const listener = new Worker(`const { parentPort, workerData } = require("node:worker_threads");
    const server = require("node:net").createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
      parentPort.postMessage(server.address().port);
      Atomics.wait(workerData, 0, 0);
    });`, { eval: true, workerData: stop });
  const [port] = await once(listener, "message");
  const fillers = [0, 1].map(() => createConnection(port, "127.0.0.1").on("error", ignore));
  await Promise.all(fillers.map((filler) => once(filler, "connect")));
  t.after(() => (fillers.forEach((filler) => filler.destroy()), listener.terminate()));
  return `http://127.0.0.1:${port}`;
}

test("a probe of an unreachable machine leaves no connection attempt behind", { skip: entryPoint !== "distrikv/fetch" }, async (t) => {
  const [unreachable, sound] = [await unreachableUrl(t), await mockNode(t)];
  assert.equal(await outputOf(`
    (await import("node:diagnostics_channel")).subscribe("undici:client:connectError", ({ error }) => console.log(error.code));
    const [real, { now }] = [fetch, Date];
    globalThis.fetch = (url, init) => (url.startsWith("${unreachable}/") ? ((globalThis.fetch = real), Promise.reject(new Error())) : real(url, init));
    const client = new Client({ nodes: ["${unreachable}", "${sound.url}"], timeoutMs: 60_000 });
    while (fetch !== real) await client.get("k");
    Date.now = () => now() + 11_000;
    console.log(await client.get("done"));`), "done\n");
});

test("a probe uses the proxy of fetch, where direct connections get no answer", { skip: entryPoint !== "distrikv/fetch" }, async (t) => {
  const [behindFirewall, other] = [await unreachableUrl(t), await mockNode(t)];
  let requests = 0;
  const proxy = await mockNode(t, (call) => {
    if (!call.request.url.startsWith(behindFirewall)) echo(call);
    else if (requests++ === 0) call.response.destroy();
    else echo({ ...call, keys: ["back"] });
  });
  assert.equal(await outputOf(`
    (await import("node:http")).setGlobalProxyFromEnv({ http_proxy: "${proxy.url}" });
    const client = new Client({ nodes: ["${behindFirewall}", "${other.url}"], timeoutMs: 60_000 });
    const { now } = Date;
    for (let skipped = 0; await client.get("k") !== "back"; skipped += 500) Date.now = () => now() + skipped;
    console.log("done");`), "done\n");
});

/** A proxy that offers HTTP/2, and answers each get with "k". After forget(), its open connections carry nothing, as if a NAT had dropped them. */
async function secureProxy(t) {
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout - -subj /CN=proxy -addext subjectAltName=IP:127.0.0.1";
  const { stdout: pem } = await promisify(execFile)("openssl", request.split(" "));
  const trusted = getCACertificates();
  setDefaultCACertificates([pem.slice(pem.indexOf("-----BEGIN CERTIFICATE"))]);
  const server = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (_, response) => echo({ keys: ["k"], response }));
  const sockets = [];
  const relay = createServer((front) => {
    const back = createConnection(server.address().port, "127.0.0.1");
    front.on("error", ignore).pipe(back).on("error", ignore).pipe(front);
    sockets.push(front, back);
  });
  await Promise.all([server, relay].map((one) => once(one.listen(0, "127.0.0.1"), "listening")));
  t.after(() => (setDefaultCACertificates(trusted), server.close(), relay.close(), sockets.forEach((socket) => socket.destroy())));
  return { url: `https://127.0.0.1:${relay.address().port}`, forget: () => sockets.forEach((socket) => socket.unpipe().resume()) };
}

/** Node creates it when it loads fetch, as for Headers. */
const globalDispatcher = () => (new Headers(), globalThis[Symbol.for("undici.globalDispatcher.2")]);

test("a dead connection to a proxy that offers HTTP/2 is replaced", async (t) => {
  const proxy = await secureProxy(t);
  // As the manual advises for Node's fetch.
  const dispatcher = new (globalDispatcher().constructor)({ allowH2: false });
  const options = entryPoint === "distrikv/fetch" ? { fetch: (url, init) => fetch(url, { ...init, dispatcher }) } : {};
  const client = connect({ nodes: proxy.url, checkCluster: false, timeoutMs: 8000, ...options });
  assert.equal(await client.get("k"), "k");
  proxy.forget();
  assert.equal(await client.get("k"), "k");
});

test("the application's dispatcher for fetch applies", { skip: entryPoint !== "distrikv/fetch" }, async (t) => {
  const client = connect({ nodes: (await secureProxy(t)).url, checkCluster: false });
  await client.get("k");
  const [real, dispatcher] = [fetch, globalDispatcher()];
  const global = t.mock.method(dispatcher, "dispatch");
  await client.get("k");
  assert.equal(global.mock.callCount(), 1);
  const own = { dispatch: t.mock.fn((...given) => dispatcher.dispatch(...given)) };
  t.mock.method(globalThis, "fetch", (url, init) => real(url, { dispatcher: own, ...init }));
  await client.get("k");
  assert.equal(own.dispatch.mock.callCount(), 1);
  fetch.mock.mockImplementation((url, init) => real(url, Object.assign(init, { dispatcher: own })));
  await client.get("k");
  assert.equal(own.dispatch.mock.callCount(), 2);
  fetch.mock.mockImplementation((url, init) => real(url, { ...init, dispatcher: init.dispatcher ?? own }));
  await client.get("k");
  assert.equal(own.dispatch.mock.callCount(), 3);
});

const reports = (topology, status = 200) => (response) => response.writeHead(status).end(JSON.stringify(topology));
const keptBy = (version, id, since) => reports({ id: "1", version, keeper_folders: [{ id, since }] });

test("a client writes only to members of its cluster", { concurrency: true }, async (t) => {
  const [raised, foreign] = [1_700_000_000_000_000, /belongs to another cluster/];
  const [ours, twin, old] = [keptBy(5, "a", 1), keptBy(5, "b", 1), reports({ id: "1", version: 9 })];
  const starting = reports({ id: "1", version: 1, keeper_folders: [] });
  const page = (status) => (response) => response.writeHead(status).end("<html>");
  const cases = [
    ["another id", [old], reports({ id: "2", version: 9 }), foreign],
    ["the same file", [starting, ours, keptBy(2, "a", 1)], keptBy(9, "b", 1), foreign],
    ["old releases", [old, ours, old], twin, foreign],
    ["replaced keepers", [ours, keptBy(9, "b", 7)], ours, /has not joined/],
    ["raised", [ours, keptBy(1_000_006, "b", 1)], keptBy(raised, "c", 1), foreign],
    ["raised and rebuilt", [keptBy(raised, "a", 1), keptBy(raised + 1_000_001, "b", 1)], keptBy(raised + 2_500_000, "c", 1), foreign],
    ["starting", [ours], starting, /has not joined/],
    ["busy", [], reports({ error: { code: "overloaded", message: "busy" } }, 429), /cannot identify the cluster of .*: busy/],
    ["broken", [], (response) => response.destroy(), /no reply/],
    ["proxies without the route", [ours, page(404), page(503), page(200)], twin, foreign],
  ];
  await Promise.all(cases.map(([name, members, stranger, reason]) => t.test(name, async (one) => {
    let node;
    const client = connect({ nodes: () => [node.url], exactlyOnce: false });
    for (const describe of members) {
      node = Object.assign(await mockNode(one), { describe });
      await client.put("k", "v");
    }
    node = Object.assign(await mockNode(one), { describe: stranger });
    await assert.rejects(client.put("k", "v", { timeoutMs: 5000 }), (error) => error instanceof kv.Unavailable && reason.test(error.message));
    assert.deepEqual(node.calls, []);
  })));
});

test("a client skips a copy of its cluster, but follows a name to the cluster's new addresses", async (t) => {
  const [original, copy] = [await mockNode(t), await mockNode(t)];
  const lineage = { id: "1", version: 5, nodes: [{ http: new URL(original.url).host }] };
  original.describe = copy.describe = reports(lineage);
  const [byAddress, both] = [connect({ nodes: original.url }), connect({ nodes: [original.url, copy.url] })];
  for (const client of [byAddress, both]) await client.get("k");
  copy.describe = reports({ ...lineage, site: "7" });
  copy.calls.length = 0;
  await eventually(async () => (skipTime(t, 11_000), await both.get("k"), copy.checks > 4));
  assert.deepEqual(copy.calls, []);
  original.describe = copy.describe;
  skipTime(t, 11_000);
  await Promise.all([both.get("k"), assert.rejects(byAddress.get("k", { timeoutMs: 3000 }), /belongs to another cluster/)]);
});

test("a real node's topology tells its cluster from one with other folders", async (t) => {
  const topology = await (await fetch(`${urls[0]}/v1/topology`)).json();
  const twin = await mockNode(t);
  twin.describe = reports({ ...topology, keeper_folders: topology.keeper_folders.map((folder) => ({ ...folder, id: `${folder.id}0` })) });
  let known = urls;
  const client = connect({ nodes: () => known });
  await client.put(`twin/${entryPoint}/k`, "v");
  known = [twin.url, ...urls];
  await eventually(async () => (assert.equal(await client.count(`twin/${entryPoint}/k`), 1), twin.checks > 0));
  assert.deepEqual(twin.calls, []);
});

test("concurrent calls share a check, which ends after a while or with a failure", async (t) => {
  const [node, other] = [await mockNode(t), await mockNode(t)];
  node.describe = other.describe = keptBy(5, "a", 1);
  let known = [node.url];
  const client = connect({ nodes: () => known });
  const putMany = () => Promise.all(Array.from({ length: 20 }, () => client.put("k", "v")));
  t.mock.method(performance, "now", () => 0);
  let wallMs = Date.now();
  t.mock.method(Date, "now", () => wallMs);
  await putMany();
  await putMany();
  assert.equal(node.checks, 1);
  wallMs += 2000;
  await putMany();
  assert.equal(node.checks, 2);
  node.describe = keptBy(5, "b", 1);
  node.handle = ({ response }) => response.destroy();
  const retried = client.put("k", "v");
  await eventually(() => node.checks > 2);
  known = [other.url];
  await retried;
  assert.deepEqual([node.calls.length, other.calls.length], [61, 1]);
});

test("a call does not wait for an earlier call's check that is late", async (t) => {
  const [node, controller] = [await mockNode(t), new AbortController()];
  node.describe = (response) => node.checks > 1 && keptBy(5, "a", 1)(response);
  const client = connect({ nodes: node.url, timeoutMs: 300_000 });
  client.get("first", { signal: controller.signal }).catch(ignore);
  t.after(() => controller.abort());
  await eventually(() => node.checks === 1);
  skipTime(t, 300);
  assert.equal(await client.get("k", { signal: AbortSignal.timeout(30_000) }), "k");
});

test("a call goes to its shard's primary, unless it reads from a replica, or that node is avoided or not the client's", async (t) => {
  const [low, high, other] = [await mockNode(t), await mockNode(t), await mockNode(t)];
  const topology = { id: "1", version: 1, nodes: Object.entries({ low, high }).map(([name, { url }]) => ({ name, http: new URL(url).host })),
    shards: [{ primary: "high", slots: [[8192, 16383]] }, { primary: "low", slots: [[0, 8191]] }] };
  low.describe = high.describe = other.describe = reports(topology);
  const counts = async (client, call) => {
    await client.get("a");
    for (const node of [low, high, other]) node.calls.length = 0;
    for (let count = 0; count < 6; count++) await call(client);
    return [low, high, other].map(({ calls }) => calls.length);
  };
  const all = connect({ nodes: [low.url, high.url, other.url] });
  assert.deepEqual(await counts(all, (client) => client.get("a")), [6, 0, 0]);
  assert.deepEqual(await counts(all, (client) => client.executeAtomically([kv.op.check("a", kv.ifExists()), kv.op.put("{c}", "v")])), [0, 6, 0]);
  assert.deepEqual(await counts(all, (client) => client.get("a", { fromReplica: true })), [2, 2, 2]);
  assert.deepEqual(await counts(connect({ nodes: [low.url, other.url] }), (client) => client.get("{c}")), [3, 0, 3]);
  high.handle = ({ response }) => response.destroy();
  assert.equal((await counts(all, (client) => client.get("{c}")))[1], 1);
});

test("an abort ends the check that its call waits for", async (t) => {
  const [node, controller] = [await mockNode(t), new AbortController()];
  let closed;
  node.describe = (response) => ((closed = once(response, "close")), controller.abort("enough"));
  await assert.rejects(connect({ nodes: node.url }).get("k", { signal: controller.signal }), (reason) => reason === "enough");
  await closed;
});

test("an invalid header throws TypeError also after a check", async (t) => {
  await assert.rejects(connect({ nodes: (await mockNode(t)).url }).put("k", Buffer.alloc(4 << 20, 255), { contentType: "two\nlines" }), TypeError);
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
  await assert.rejects(client.getEntry("/w?="), { name: "SyntaxError" });
});

test("processes that seed Math.random() alike share no idempotency key", async () => {
  const program = `Math.random = () => 0.5;
    console.log((await new Client({ nodes: "${urls[0]}", timeoutMs: 60_000 }).increment("seeded/${entryPoint}")).value);`;
  assert.deepEqual([await outputOf(program), await outputOf(program)], ["1n\n", "2n\n"]);
});
