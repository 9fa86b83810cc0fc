// The requests that adds and workers send to a real cluster. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { connect, eventually, kv, startWorker, urls } from "./cluster.js";
import { mockNode } from "./mock_node.js";

const client = connect();
const numbers = (count) => Array.from({ length: count }, (_, number) => String(number));
const sizes = ({ calls }) => calls.map(({ keys }) => keys.length).sort((a, b) => a - b);

async function listed(name) {
  const jobs = [];
  for await (const { id, value } of client.queue(name).jobs()) jobs.push({ id, value });
  return jobs;
}

async function forward({ request, body }) {
  const headers = { "Idempotency-Key": request.headers["idempotency-key"] };
  return (await fetch(urls[0] + request.url, { method: "POST", headers, body: JSON.stringify(body) })).text();
}

const relay = async (call) => call.response.end(await forward(call));

test("the adds of one turn share a batch for each queue, and keep their order", async (t) => {
  const [node, names] = [await mockNode(t, relay), [randomUUID(), randomUUID()]];
  const relayed = connect({ nodes: node.url });
  const ids = await Promise.all(numbers(600).map((value) => relayed.queue(names[value % 2]).add(value)));
  assert.deepEqual(sizes(node), [44, 44, 256, 256]);
  for (const [at, name] of names.entries()) {
    assert.deepEqual(await listed(name), numbers(600).filter((value) => value % 2 === at).map((value) => ({ id: ids[value], value })));
  }
});

test("a large add, or one with its own signal, timeout or session, is sent alone", async (t) => {
  const [node, name] = [await mockNode(t, relay), randomUUID()];
  const queue = connect({ nodes: node.url }).queue(name);
  const options = [{}, { signal: new AbortController().signal }, { timeoutMs: 60_000 }, { session: new kv.Session() }, {}];
  const adds = [...options.map((one, at) => queue.add(String(at), one)), queue.add("5".repeat(300_000))];
  await assert.rejects(queue.add("aborted", { signal: AbortSignal.abort() }), { name: "AbortError" });
  await Promise.all(adds);
  assert.deepEqual([sizes(node), (await listed(name)).map(({ value }) => value[0])], [[1, 1, 1, 1, 2], numbers(6)]);
});

test("one refused add fails no other", async () => {
  const queue = client.queue(randomUUID());
  const outcomes = await Promise.allSettled(numbers(5).map((value) => queue.add(value, { contentType: value === "2" ? "x".repeat(300) : undefined })));
  assert.ok(outcomes[2].reason instanceof kv.DistriKVError);
  assert.deepEqual(await listed(queue.name), [0, 1, 3, 4].map((at) => ({ id: outcomes[at].value, value: String(at) })));
});

/** Loses the reply to the first request, after a worker has finished the first of its jobs. */
async function losingNode(t, name, later) {
  const node = await mockNode(t, async (call) => {
    node.handle = later;
    await forward(call);
    await (await client.queue(name).take()).finish();
    call.request.socket.destroy();
  });
  return connect({ nodes: node.url, exactlyOnce: false }).queue(name);
}

test("a resent batch adds no job twice, and revives no finished one", async (t) => {
  const queue = await losingNode(t, randomUUID(), relay);
  const ids = await Promise.all(numbers(3).map((value) => queue.add(value)));
  assert.deepEqual((await listed(queue.name)).map(({ id }) => id), ids.slice(1));
});

test("a batch that is refused after an unknown outcome is not split", async (t) => {
  const queue = await losingNode(t, randomUUID(), (call) => (call.keys.length > 1 ? call.response.writeHead(413).end() : relay(call)));
  await Promise.all(numbers(3).map((value) => assert.rejects(queue.add(value), kv.UnknownOutcome)));
  assert.deepEqual((await listed(queue.name)).map(({ value }) => value), ["1", "2"]);
});

test("the jobs that end in one turn are finished by the request that takes the next ones", async (t) => {
  const [queue, sent] = [client.queue(randomUUID()), []];
  await Promise.all(numbers(200).map((value) => queue.add(value)));
  const noting = (url, init) => (sent.push(new URL(url)), fetch(url, init));
  let handled = 0;
  const worker = startWorker(t, connect({ fetch: noting }).queue(queue.name), async () => { handled++; }, { concurrency: 20, holdMs: 3_600_000 });
  await eventually(() => handled === 200);
  await worker.stop();
  const takes = sent.filter(({ pathname }) => pathname !== "/healthz");
  assert.ok(takes.length < 100 && takes.every(({ pathname }) => pathname.startsWith("/v1/take/")), takes.join("\n"));
  assert.equal(await client.count(`{${queue.name}}.queue/`), 0);
});

test("workers with the same nodes take at the same one, and at the primary if they know it", async (t) => {
  const nodes = await Promise.all(numbers(3).map(() => mockNode(t, ({ response }) => setTimeout(() => response.end('{"jobs":[]}\n'), 5))));
  async function busyNodes(order) {
    const worker = startWorker(t, connect({ nodes: order.map((at) => nodes[at].url) }).queue("mail"), assert.fail);
    for (const count of [2, 5]) { // the first request is sent before the topology is known
      for (const { calls } of nodes) calls.length = 0;
      await eventually(() => nodes.flatMap(({ calls }) => calls).length >= count);
    }
    await worker.stop();
    return nodes.filter(({ calls }) => calls.length > 0);
  }
  const [chosen, ...others] = await busyNodes([0, 1, 2]);
  assert.deepEqual([others, await busyNodes([2, 0, 1])], [[], [chosen]]);
  const primary = nodes.find((node) => node !== chosen);
  const topology = { id: "c", version: 1, nodes: [{ name: "p", http: new URL(primary.url).host }], shards: [{ primary: "p", slots: [[0, 16383]] }] };
  for (const node of nodes) node.describe = (response) => response.end(JSON.stringify(topology));
  assert.deepEqual(await busyNodes([0, 1, 2]), [primary]);
});

test("a page gives a job back although CORS forbids the header for its error, as at a node of 0.9.0", async (t) => {
  globalThis.location = new URL("https://app.example.org/");
  t.after(() => delete globalThis.location);
  const strict = (url, options) => (new Headers(options.headers).has("X-Job-Error") ? Promise.reject(new TypeError("CORS")) : fetch(url, options));
  const queue = connect({ fetch: strict, timeoutMs: 10_000 }).queue(randomUUID());
  await queue.add("job");
  await (await queue.take()).giveBack(0, { error: "failed" });
  assert.equal((await queue.status()).ready, 1);
});

test("a job that waits for another try has its error's cause", async () => {
  const queue = client.queue(randomUUID());
  const id = await queue.add("job");
  await (await queue.take()).giveBack(60_000, { error: new TypeError("\nfetch failed", { cause: new Error("refused") }) });
  assert.equal((await queue.find(id)).error, "TypeError: fetch failed Caused by: Error: refused");
});
