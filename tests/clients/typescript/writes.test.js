// Node's calls on the stream of real nodes. stream.test.js has a mock's faults, and write_faults.test.js failing nodes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, eventually, kv, nodes, plainBatches, urls } from "./cluster.js";

const { op } = kv;

/** Versions, leases, tags and the time left differ between two runs. */
function shown({ value, reason }) {
  const plain = (_, one) => (one instanceof Error ? { ...one, message: one.message } : typeof one === "bigint" ? `${one}n` : one);
  return JSON.stringify(reason ?? value ?? null, plain).replace(/\d+(-\d+)+/g, "V").replace(/"ttlMs":\d+/g, "TTL").replace(/\{w\}(on|no)/g, "");
}

/** Calls that the stream carries, in their order. */
const usualCalls = (client, at, lease) => [
  () => client.put(`${at}bytes`, Uint8Array.of(255, 0), { contentType: "image/png", ttlMs: 2 ** 33 }), () => client.getEntry(`${at}bytes`),
  () => client.get(`${at}bytes`), () => client.put(`${at}text`, "\ufeffé\ufffd"), () => client.get(`${at}text`), () => client.get(`${at}none`),
  () => client.put(`${at}text`, "", { ttlMs: "keep", condition: kv.ifValue("\ufeffé\ufffd") }), () => client.getEntry(`${at}text`, { fromReplica: false }),
  () => client.put(`${at}text`, "v", { condition: kv.ifMissing() }), () => client.put(`${at}none`, "v", { condition: kv.ifExists() }),
  () => client.delete(`${at}text`, { condition: kv.ifVersion("1-18446744073709551615") }), () => client.increment(`${at}text`),
  () => client.increment(`${at}count`, -(2n ** 63n), { ttlMs: 60_000 }), () => client.increment(`${at}count`, -1), () => client.getEntry(`${at}count`),
  () => client.increment(`${at}low`, 2, { min: -5, max: 1 }), () => client.delete(`${at}none`), () => client.touch(`${at}none`, { ttlMs: 1 }),
  () => client.touch(`${at}bytes`, { ttlMs: Infinity }), () => client.put(`${at}leased`, "v", { lease }),
  async () => (await client.getEntry(`${at}leased`)).lease === lease.id, () => client.put(`${at}ended`, "v", { lease: "7-1-1-5000" }),
  () => client.put(`${at}once`, "1", { idempotencyKey: at }), () => client.put(`${at}once`, "2", { idempotencyKey: at }),
  () => client.getMany([`${at}bytes`, `${at}none`, `${at}leased`]), () => client.execute([op.increment(`${at}text`), op.delete(`${at}once`)]),
  () => client.executeAtomically([op.getPrefix(at), op.get(`${at}bytes`)]),
  () => client.executeAtomically([op.put(`${at}new`, "v"), op.check(`${at}text`, kv.ifMissing())]),
  () => client.transact(async (txn) => txn.put(`${at}size`, String((await txn.scan(at)).length))),
  async () => ((session) => client.put(`${at}seen`, "v", { session }).then(() => client.get(`${at}seen`, { session, fromReplica: true })))(new kv.Session()),
];

const unusualCalls = (client, at) => [
  () => client.put(at + "k".repeat(2000), "v"), () => client.put("", "v"), () => client.get(""), () => client.put(at, "v", { lease: "nonsense" }),
  ...[1e21, 200 * 365 * 86_400_000, 60 * 365 * 86_400_000].map((ttlMs) => () => client.put(at, "v", { ttlMs })),
  ...["", "no type"].map((contentType) => () => client.put(at, "v", { contentType })), () => client.increment(at, 2n ** 63n),
  ...["", "k".repeat(256)].map((idempotencyKey) => () => client.put(at, "v", { idempotencyKey })), () => client.increment(at, 1, { min: 2, max: 1 }),
  () => client.delete(at, { condition: kv.ifMissing() }), () => client.touch(at, { ttlMs: "keep" }), () => client.execute([op.getPrefix(at)]),
  () => client.put(at, "v", { lease: "7-1-1-1" }), () => client.put(at, "v", { lease: "7-1-1-5000", ttlMs: 1000 }),
  () => client.put(Buffer.from("\xff\xffdkv\xfftype", "latin1"), "v"),
  () => client.execute([op.put(`${at}pair`, "v"), op.put(Buffer.from("\xff\xffdkv\xfftype", "latin1"), "a/b")]),
  () => client.delete(at, { condition: kv.ifVersion("0-0") }), () => client.delete(at, { condition: kv.ifVersion("1-18446744073709551616") }),
  () => client.put(at, "v".repeat(70_000)), async () => (await client.get(at)).length, () => client.execute([op.delete(at), op.get(at)]),
];

test("each call has the result or error that it has as a plain request", async (t) => {
  const [streaming, other] = [connect({ nodes: urls[0] }), connect({ stream: false })];
  const [plain, lease] = [plainBatches(t), await other.lease(60_000)];
  t.after(() => lease.revoke());
  async function outcomesOf(calls) {
    const all = [];
    for (const call of calls) all.push(...(await Promise.allSettled([call()])).map(shown));
    return all;
  }
  const usual = await outcomesOf(usualCalls(streaming, "{w}on/", lease));
  assert.deepEqual(plain, []);
  assert.deepEqual(usual, await outcomesOf(usualCalls(other, "{w}no/", lease)));
  assert.deepEqual(await outcomesOf(unusualCalls(streaming, "{w}on!")), await outcomesOf(unusualCalls(other, "{w}no!")));
});

test("a write that is repeated as a plain request counts once", async () => {
  for (const stream of [true, false]) assert.equal((await connect({ stream }).increment("writes/once", 1, { idempotencyKey: "order 17" })).value, 1n);
});

test("concurrent increments of one key each count once, and precede a later write", async () => {
  const client = connect();
  await client.put("writes/count", "0");
  const sums = await Promise.all(Array.from({ length: 250 }, () => client.increment("writes/count")));
  assert.equal(new Set(sums.map(({ value }) => value)).size, 250);
  assert.equal((await client.increment("writes/count")).value, 251n);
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

test("writes that were aborted or timed out at a frozen node replace no later ones", async (t) => {
  const { nodes: all, shards } = await (await fetch(`${urls[0]}/v1/topology`)).json();
  const { slotOf } = await import("./node_modules/distrikv/dist/slots.js");
  const { primary } = shards.find(({ slots }) => slots.some(([first, last]) => first <= slotOf("late") && slotOf("late") <= last));
  const frozen = nodes.find(({ url }) => !url.endsWith(all.find(({ name }) => name === primary).http));
  const [impatient, other] = [connect({ nodes: frozen.url }), connect({ nodes: urls.filter((url) => url !== frozen.url) })];
  const keys = Array.from({ length: 20 }, (_, number) => `{late}${number}`);
  await impatient.get("late");
  process.kill(frozen.pid, "SIGSTOP");
  t.after(() => process.kill(frozen.pid, "SIGCONT"));
  await Promise.all(keys.map((key, at) => assert.rejects(impatient.put(key, "old", at % 2 ? { timeoutMs: 900 } : { signal: AbortSignal.timeout(50) }))));
  await Promise.all(keys.map((key) => other.put(key, "new")));
  process.kill(frozen.pid, "SIGCONT");
  await eventually(() => impatient.put("{late}", "v").catch(() => false));
  assert.deepEqual((await other.getMany(keys)).map(({ value }) => value), keys.map(() => "new"));
});
