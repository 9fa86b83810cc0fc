// What only TypeScript has of the hook and of errors. tests/contract has the rules of all clients. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { tracingChannel } from "node:diagnostics_channel";
import { test } from "node:test";
import { inspect, promisify } from "node:util";
import { SessionStore } from "distrikv/express-session";
import { connect, kv } from "./cluster.js";
import { echo, mockNode } from "./mock_node.js";

const { op } = kv;
const channel = tracingChannel("distrikv:call");
const failureOf = (call) => call.then(assert.fail, (error) => error);
const refuseAllButTakes = (receipt) => ({ request, response }) =>
  (request.url.startsWith("/v1/take/mail") ? response.writeHead(200, { "X-Job-Id": "1", "X-Receipt": receipt }) : response.writeHead(400)).end();

function recorded(options) {
  const records = [];
  return [connect({ onCall: (call) => records.push(call), ...options }), records];
}

test("the channel publishes the events of a promise, and binds a store only for the call's requests", async (t) => {
  const [storage, events] = [new AsyncLocalStorage(), []];
  const note = (event) => () => { events.push(`${event} ${storage.getStore()}`); };
  const subscribers = Object.fromEntries(["start", "end", "error", "asyncStart", "asyncEnd"].map((event) => [event, note(event)]));
  const node = await mockNode(t);
  const client = connect({ nodes: () => (note("request")(), [node.url]), onCall: note("hook") });
  channel.subscribe(subscribers);
  channel.start.bindStore(storage, ({ operation }) => `${storage.getStore()}/${operation}`);
  t.after(() => (channel.unsubscribe(subscribers), channel.start.unbindStore(storage)));
  await storage.run("caller", () => client.get("k"));
  assert.deepEqual(events.filter((event) => !event.startsWith("request")),
    ["start caller/get", "end caller/get", "asyncStart caller", "asyncEnd caller", "hook caller"]);
  assert.deepEqual(events.filter((event) => event.startsWith("request")), ["request caller/get"]);
  await failureOf(storage.run("caller", () => client.getJson("k")));
  assert.deepEqual(events.slice(-4), ["error caller", "asyncStart caller", "asyncEnd caller", "hook caller"]);
});

test("a call with a hook keeps the options that it inherits, and the reason of its signal", async () => {
  const [[client, records], reason] = [recorded(), new kv.LeaseEnded("of another lease")];
  assert.equal(await failureOf(client.get("k", Object.create({ signal: AbortSignal.abort(reason) }))), reason);
  assert.deepEqual([records[0].error === reason, records[0].attempts, reason.message], [true, 0, "of another lease"]);
});

test("adds that share a batch each have its attempts, and an error of their own", async (t) => {
  const node = await mockNode(t, (call) => (node.calls.length === 1 ? call.response.writeHead(429).end() : echo(call)));
  const [client, records] = recorded({ nodes: node.url });
  const addAll = () => ["a", "b", "c"].map((job) => client.queue("mail").add(job));
  await Promise.all(addAll());
  assert.deepEqual([node.calls.length, records.map(({ attempts }) => attempts)], [2, [2, 2, 2]]);
  node.handle = ({ response }) => response.writeHead(500).end('{"error": {"code": "internal", "message": "defect"}}');
  const errors = await Promise.all(addAll().map(failureOf));
  assert.deepEqual([new Set(errors).size, errors.map(({ message }) => message)], [3, Array(3).fill('queue_add "mail": defect')]);
});

test("each outcome of a batch names its own operation, and only a failure of all is the record's error", async (t) => {
  const [[client, records], key] = [recorded(), randomUUID()];
  await client.put(key, "text");
  const outcomes = await client.execute([op.get("other"), op.increment(key)]);
  assert.deepEqual([outcomes[1].error.message.split(": ")[0], records.at(-1).error], [`increment "${key}"`, undefined]);
  const [refused, failures] = recorded({ nodes: (await mockNode(t, ({ response }) => response.writeHead(400).end())).url });
  const errors = (await refused.execute([op.get("a"), op.get("b")])).map(({ error }) => error);
  assert.deepEqual([errors.map((error) => error.key), failures[0].error], [["a", "b"], errors[0]]);
});

test("the stack of each kind of call has its caller", async (t) => {
  const node = await mockNode(t, refuseAllButTakes("receipt"));
  for (const client of [connect({ nodes: node.url }), recorded({ nodes: node.url })[0]]) {
    const job = await client.queue("mail").take();
    const calls = [
      () => client.get("k"), () => client.getMany(["k"]), () => client.putJson("k", 1), () => client.executeAtomically([op.get("k")]),
      () => client.transact(async function checkout(txn) { await txn.get("k"); }), () => client.transact((txn) => txn.put("k", "v")),
      () => client.scan("k").next(), () => job.finish(), () => job.extend(), () => job.giveBack(),
      () => client.count("k"), () => client.wait("k"), () => client.withLock("k", assert.fail), () => client.lease(2000),
      () => client.queue("k").add("job"), () => client.queue("k").take(), () => client.queue("k").reviveAll(), () => client.queues()];
    for (const call of calls) {
      const checkout = async () => { await call(); };
      assert.match((await failureOf(checkout())).stack, /at async checkout /, String(call));
    }
  }
});

test("no error or record of the session store has a session's id or contents", async (t) => {
  const [id, node] = [randomUUID(), await mockNode(t, ({ response }) => response.writeHead(400).end())];
  const [[client, records], [refused, failures]] = [recorded(), recorded({ nodes: node.url })];
  const ask = (own, method, ...given) => promisify(SessionStore.prototype[method]).call(new SessionStore(own), id, ...given);
  await connect().put(`express-session/${id}`, `not JSON: ${id}`);
  const errors = await Promise.all([
    ask(client, "get"), ask(refused, "get"), ask(refused, "destroy"), ask(refused, "touch", {}), ask(refused, "set", {}),
    ask(refused, "set", { large: "x".repeat(2 << 20) })].map(failureOf));
  assert.deepEqual(errors.map(({ key }) => key), Array(6).fill("express-session/"));
  assert.doesNotMatch(inspect([errors, records, failures], { depth: null }), new RegExp(id.slice(0, 8)));
});

test("no error quotes a token or a receipt", async (t) => {
  const secret = "0123456789abcdef".repeat(4);
  const node = await mockNode(t, refuseAllButTakes(secret));
  const calls = [
    ...[`https://host/?token=${secret}`, `https://shop:dkv_${secret}`, `dkv_${secret}`].map((nodes) => async () => connect({ nodes })),
    () => connect({ nodes: node.url.replace("127.0.0.1", "localhost"), token: `${secret}\nsecond line` }).get("k"),
    async () => (await connect({ nodes: node.url }).queue("mail").take()).finish(), async () => op.finishJob(`${secret}\n`)];
  for (const call of calls) assert.doesNotMatch(inspect(await failureOf(call())), new RegExp(secret));
});

test("putJson refuses what JSON would lose, but leaves out a property that is undefined", async () => {
  const [client, key] = [connect(), randomUUID()];
  for (const value of [[undefined], { a: { b: NaN } }, { a() {} }, new Map(), Promise.resolve(), 1n, Symbol.iterator]) {
    await assert.rejects(client.putJson(key, value), TypeError);
  }
  await client.putJson(key, { at: new Date(0), gift: undefined }, { contentType: "application/ld+json" });
  assert.deepEqual([await client.getJson(key), (await client.getEntry(key)).contentType], [{ at: "1970-01-01T00:00:00.000Z" }, "application/ld+json"]);
});
