// What tests/conformance does not cover. Faults come from a `fetch` between the client and a real cluster.
import assert from "node:assert/strict";
import { once } from "node:events";
import { posix } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, eventually, kv, skipTime, take, urls } from "./cluster.js";

const { op } = kv;
const client = connect();
const deadUrl = urls[0].replace(/\d+:8080/, "99:8080");

const refusal = (status, code) => async () => new Response(JSON.stringify({ error: { code, message: code } }), { status });
const silence = (_, { signal }) => new Promise((__, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

async function loseReply(url, init) {
  await (await fetch(url, init)).arrayBuffer();
  throw new TypeError("fetch failed");
}

/** A fetch that uses each of `steps` once, and then the real one. */
const inTurn = (...steps) => (url, init) => (steps.shift() ?? fetch)(url, init);

// ---- data

test("counters and versions are exact beyond 2^53", async () => {
  const big = 2n ** 53n + 1n;
  assert.equal((await client.increment("big", big, { max: big })).value, big);
  await assert.rejects(client.increment("big", 1, { max: big }), kv.ConditionFailed);
  await assert.rejects(client.increment("big", 2 ** 53), TypeError);
  assert.equal(kv.compareVersions(`1-${big}`, `1-${big - 1n}`), 1);
  assert.equal(kv.compareVersions("9-18446744073709551615", "10-0"), -1);
  const session = new kv.Session(`${big};1:1-${big},2:1-5`);
  session.merge(`${big - 1n};1:1-${big - 1n},2:1-6,10:1-1`);
  assert.equal(String(session), `${big};1:1-${big},2:1-6,10:1-1`);
});

test("keys that a URL would change, and values that text would change, come back whole", async () => {
  for (const key of [".", "..", "a/../b", "%2e", "\ufeffü +?#"]) {
    await client.put(key, `\ufeff${key}`, { contentType: "text/x" });
    const entry = await client.getEntry(key);
    assert.deepEqual([entry.key, entry.value, entry.contentType], [key, `\ufeff${key}`, "text/x"]);
  }
  const buffer = Buffer.from([255, 0]);
  const put = op.put("binary", buffer);
  buffer.fill(1);
  await client.execute([put]);
  assert.deepEqual((await client.getEntry("binary")).valueBytes, new Uint8Array([255, 0]));
  await assert.rejects(client.get("binary"), /not UTF-8; use the entry's valueBytes/);
});

test("large puts, waits and locks keep their key behind a proxy that normalizes paths, and poll only there", async () => {
  for (const [key, normalizes] of [["paths/https://a", true], ["paths/b/../c", true], ["/paths/d", true], ["paths//direct", false]]) {
    let hasWaited = false;
    const proxied = connect({ fetch(given, init) {
      const url = new URL(given);
      if (normalizes) url.pathname = posix.normalize(decodeURIComponent(url.pathname));
      hasWaited ||= url.searchParams.has("wait");
      return fetch(url, init);
    } });
    const waiting = proxied.wait(key);
    const lock = await proxied.lock(key, { ttlMs: 600_000 });
    assert.equal((await waiting).version, lock.token);
    await assert.rejects(proxied.lock(key, { timeoutMs: 20 }), { name: "LockTimeout", version: lock.token });
    await lock.update("updated");
    assert.equal(await client.get(key), "updated");
    const { version } = await proxied.put(key, "x".repeat((1 << 20) + 1));
    await eventually(() => lock.signal.aborted);
    assert.deepEqual([await lock.release(), await client.delete(key, { condition: kv.ifVersion(version) }), hasWaited], [false, true, !normalizes]);
  }
});

test("a wait for a key that a proxy could change needs only GETs below that key", async () => {
  const allowed = (url, init) => init.method === "GET" && url.includes("/v1/kv/%2fconfig%2f");
  await client.put("/config/db", "v");
  const proxied = connect({ fetch: (url, init) => (allowed(url, init) ? fetch : refusal(403))(url, init) });
  assert.equal((await proxied.wait("/config/db")).value, "v");
});

test("the largest value is written once, and getMany reads more than fits a reply", async () => {
  const value = Buffer.alloc(16 << 20, 255);
  assert.equal((await connect({ fetch: inTurn(loseReply) }).put("large", value, { condition: kv.ifMissing() })).created, true);
  assert.ok(value.equals((await client.wait("large")).valueBytes));
  const text = "x".repeat(9 << 20);
  await client.put("large", text);
  const entries = await client.getMany(["large", "none", "large"]);
  assert.deepEqual(entries.map((entry) => entry && entry.value === text), [true, undefined, true]);
  await client.delete("large");
});

test("bad input is refused with its cause, before anything is sent", async () => {
  const offline = connect({ fetch: () => assert.fail("sent") });
  await assert.rejects(offline.put("k", 5), /value must be a string or a Uint8Array/);
  await assert.rejects(offline.put("\ud800", "v"), /unpaired surrogate/);
  await assert.rejects(offline.deleteAll(""), /everything: true/);
  await assert.rejects(offline.deleteAll("", { end: "k" }), /everything: true/);
  await assert.rejects(offline.deleteAll("log/", { end: "" }), /everything: true/);
  await assert.rejects(offline.execute([kv.op.check("k", kv.ifExists()), kv.op.put("k", "v")]), /only in an atomic batch/);
  await assert.rejects(offline.touch("k", {}), /needs ttlMs or lease/);
  await assert.rejects(offline.increment("k", 1, { idempotencyKey: "日" }), /idempotencyKey must be printable ASCII/);
  assert.throws(() => new kv.Client("http://localhost"), /options must be an object.*nodes/);
  await assert.rejects(offline.put("k", "v", { ttlMs: NaN }), RangeError);
  await assert.rejects(offline.put("k", "v", { condition: "7-1" }), /a condition must come from/);
  await assert.rejects(offline.get("k", { timeoutMs: Infinity }), RangeError);
  await assert.rejects(offline.deleteAll(undefined), /prefix must be a string/);
  await assert.rejects(offline.lock(".."), /cannot be waited for/);
  await assert.rejects(offline.watch([]).next(), /at least one prefix/);
  assert.throws(() => kv.ifVersion(undefined), /a version must look like/);
  assert.throws(() => connect({ nodes: "127.0.0.2:8080" }), /must be a URL/);
  assert.throws(() => connect({ nodes: [] }), /at least one URL/);
  assert.throws(() => connect({ token: "secret" }), /needs an https URL/);
});

test("every call refuses an option that it does not take, by name", async () => {
  const offline = connect({ fetch: () => assert.fail("sent") });
  const [lease, lock] = await Promise.all([client.lease(60_000), client.lock("options", { ttlMs: 60_000 })]);
  const txn = await offline.transact((given) => given);
  const calls = [
    [offline, "get", "idempotencyKey", "k"], [offline, "getEntry", "condition", "k"], [offline, "getMany", "limit", []],
    [offline, "put", "min", "k", "v"], [offline, "delete", "ttlMs", "k"], [offline, "increment", "lease", "k", 1], [offline, "touch", "ttl", "k"],
    [offline, "execute", "atomic", []], [offline, "executeAtomically", "condition", []], [offline, "transact", "idempotencyKey", assert.fail],
    [offline, "scan", "limit", "p"], [offline, "count", "delimiter", "p"], [offline, "deleteAll", "from", "p"], [offline, "watch", "timeoutMs", "p"],
    [offline, "wait", "timeout", "k", undefined], [offline, "waitPrefix", "timeout", "p", undefined], [offline, "lease", "key", 2000],
    [offline, "lock", "ttl", "k"], [offline, "withLock", "ttl", "k", assert.fail], [lease, "revoke", "timeout"], [lock, "release", "timeout"],
    [op, "put", "idempotencyKey", "k", "v"], [txn, "delete", "ttlMs", "k"], [txn, "get", "fromReplica", "k"], [txn, "scan", "limit", "p"],
  ];
  try {
    for (const [target, method, option, ...before] of calls) {
      const call = async (options) => (await target[method](...before, options)).next?.();
      await assert.rejects(call({ [option]: 1 }), { name: "TypeError", message: new RegExp(`unknown option "${option}"`) }, method);
      await assert.rejects(call(5000), /options must be an object, not Number/, method);
    }
    assert.throws(() => connect({ timeout: 1 }), /unknown option "timeout"/);
    assert.equal(lock.held(), true);
  } finally {
    await Promise.all([lease.revoke(), lock.release()]);
  }
});

test("a write obeys a condition that its options inherit", async () => {
  await client.put("inherits", "first");
  const options = Object.create({ condition: kv.ifMissing() });
  await assert.rejects(client.put("inherits", "second", options), { name: "ConditionFailed" });
  assert.equal(await client.get("inherits"), "first");
});

test("a copy of an entry has its key and value", async () => {
  const bytes = Uint8Array.of(255);
  await client.execute([op.put("copied", "text"), op.put(bytes, bytes)]);
  const [text, binary] = await client.getMany([Buffer.from("copied"), bytes]);
  for (const copy of [{ ...text }, structuredClone(text), JSON.parse(JSON.stringify(text))]) {
    assert.deepEqual([copy.key, copy.value, copy.version], ["copied", "text", text.version]);
  }
  for (const copy of [{ ...binary }, structuredClone(binary)]) assert.deepEqual([copy.keyBytes, copy.valueBytes], [bytes, bytes]);
});

// ---- retries

test("calls rotate over the nodes, and avoid a dead one", async () => {
  const asked = [];
  const rotating = connect({ nodes: [deadUrl, ...urls], fetch: (url, init) => (asked.push(new URL(url).origin), fetch(url, init)) });
  for (let count = 1n; count <= 12n; count++) assert.equal((await rotating.increment("rotated")).value, count);
  assert.deepEqual(new Set(asked), new Set([deadUrl, ...urls]));
  assert.ok(asked.filter((url) => url === deadUrl).length < 3);
});

test("a write whose reply is lost happens once", async () => {
  const lossy = () => connect({ fetch: inTurn(loseReply, refusal(503, "unavailable"), refusal(502), loseReply) });
  assert.equal((await lossy().increment("once")).value, 1n);
  assert.deepEqual((await lossy().execute([op.increment("once"), op.get("none")])).map(({ value }) => value?.value), [2n, undefined]);
  assert.equal((await lossy().executeAtomically([op.increment("once"), op.increment("twice", 2)]))[0].value, 3n);
  assert.equal(await lossy().delete("once", { condition: kv.ifValue("3") }), true);
});

test("a write that cannot be idempotent is resent only if it has not arrived", async () => {
  const faults = () => inTurn((_, init) => fetch(deadUrl, init), refusal(503, "unavailable"), loseReply);
  await assert.rejects(connect({ fetch: faults(), exactlyOnce: false }).increment("unsafe"), kv.UnknownOutcome);
  await assert.rejects(connect({ fetch: faults() }).executeAtomically([op.get("unsafe"), op.increment("unsafe")]), kv.UnknownOutcome);
  assert.equal(await client.get("unsafe"), "2");
});

test("an error says whether the write may have happened", async () => {
  await assert.rejects(connect({ fetch: refusal(503, "unavailable"), timeoutMs: 50 }).put("k", "v"), kv.Unavailable);
  await assert.rejects(connect({ fetch: refusal(429, "overloaded"), timeoutMs: 50 }).put("k", "v"), kv.Overloaded);
  await assert.rejects(connect({ fetch: silence, timeoutMs: 50 }).get("k"), kv.Unavailable);
  await assert.rejects(connect({ fetch: silence, timeoutMs: 50 }).put("k", "v"), kv.UnknownOutcome);
  await assert.rejects(connect({ fetch: refusal(403, "cross_site") }).put("k", "v"), kv.Forbidden);
  await assert.rejects(connect({ fetch: inTurn(loseReply, refusal(403, "forbidden")) }).put("k", "v"), kv.UnknownOutcome);
  await assert.rejects(connect({ fetch: inTurn(loseReply, refusal(507, "disk_full")) }).executeAtomically([op.put("k", "v")]), kv.UnknownOutcome);
  await assert.rejects(connect({ fetch: async () => new Response("<html>") }).get("k"), /unexpected reply/);
});

test("each operation of a batch keeps its own outcome through retries", async () => {
  const failed = (status, code) => ({ status, error: { code, message: code } });
  const reply = (...results) => async () => new Response(JSON.stringify({ results }));
  const [full, done] = [failed(507, "disk_full"), { status: 200, etag: '"1-1"' }];
  const fetch = inTurn(reply(done, failed(504, "unknown_outcome"), failed(503, "unavailable"), failed(429, "overloaded")), reply(full, full, full, done));
  const outcomes = await connect({ fetch }).execute([..."abcd"].map((key) => op.put(key, "v")));
  assert.deepEqual(outcomes.map(({ error }) => error?.code), [undefined, "unknown_outcome", "disk_full", undefined]);
});

test("a node that Deno or Bun cannot connect to has not received the write", async () => {
  const deno = new TypeError("error sending request for url (http://a/): client error (Connect): tcp connect error: Connection refused");
  const bun = Object.assign(new Error("Unable to connect"), { code: "ConnectionRefused" });
  const fetch = inTurn(() => Promise.reject(deno), () => Promise.reject(bun));
  assert.equal((await connect({ fetch, exactlyOnce: false }).increment("other-runtimes")).value, 1n);
});

test("the empty body that Bun gives an aborted request is no value", async () => {
  const cutShort = (_, { signal }) => once(signal, "abort").then(() => new Response("", { headers: { ETag: '"1-1"' } }));
  await assert.rejects(connect({ fetch: cutShort, timeoutMs: 50 }).wait("k", undefined, { timeoutMs: 0 }), kv.Unavailable);
});

test("calls share a limited number of connections", async () => {
  let [open, most] = [0, 0];
  const counted = (url, init) => ((most = Math.max(most, ++open)), fetch(url, init).finally(() => open--));
  const limited = connect({ fetch: counted, timeoutMs: 300_000 }); // so no call is late on a busy machine
  await Promise.all(Array.from({ length: 300 }, (_, number) => limited.put(`many/${number}`, "v")));
  assert.deepEqual([most, await client.count("many/")], [64, 300]);
  assert.throws(() => connect({ maxConnections: 0 }), /maxConnections must be a positive integer/);
});

test("a call waits for a connection as long as those ahead of it succeed", async (t) => {
  const { now } = Date;
  let sent = 0;
  t.mock.method(Date, "now", () => now() + sent * 40_000);
  const slow = connect({ maxConnections: 1, timeoutMs: 300_000, fetch: inTurn(...Array(12).fill((url, init) => (sent++, fetch(url, init))), refusal(503)) });
  await Promise.all(Array.from({ length: 13 }, () => slow.increment("queued")));
  assert.equal(await client.get("queued"), "13");
});

test("behind a call without an answer, others fail unsent, but waits and leases go on", async () => {
  const controller = new AbortController();
  let isSent = false;
  const blocked = connect({ maxConnections: 1, fetch: inTurn(fetch, (url, init) => ((isSent = true), silence(url, init))) });
  const lease = await blocked.lease(600_000);
  const stuck = assert.rejects(blocked.get("k", { signal: controller.signal }), { name: "AbortError" });
  await eventually(() => isSent);
  await assert.rejects(blocked.put("unsent", "v", { timeoutMs: 20 }), { name: "Unavailable", message: /not sent/ });
  const aborted = assert.rejects(blocked.put("unsent", "v", { signal: controller.signal }), { name: "AbortError" });
  assert.equal(await blocked.wait("unsent", undefined, { timeoutMs: 0 }), undefined);
  await lease.revoke();
  controller.abort();
  await Promise.all([stuck, aborted]);
  assert.equal(await blocked.get("unsent"), undefined);
});

test("a download goes on past the timeout while it progresses", async () => {
  const bytes = [...Buffer.from(JSON.stringify({ results: [{ status: 200, value: "slow", etag: '"1-1"' }] }))];
  const trickle = async (_, { signal }) => new Response(new ReadableStream({
    async pull(stream) {
      await sleep(10, undefined, { signal });
      bytes.length > 0 ? stream.enqueue(Uint8Array.of(bytes.shift())) : stream.close();
    },
  }));
  assert.equal(await connect({ fetch: trickle, timeoutMs: 400 }).get("k"), "slow");
});

test("an upload goes on past the timeout while its node is alive", async () => {
  const value = "x".repeat(8 << 20);
  let probes = 0;
  const slowLink = async (url, { signal }) => {
    if (url.endsWith("/healthz")) return probes++, new Response("ok");
    await eventually(() => probes > 20 || signal.aborted);
    signal.throwIfAborted();
    return new Response(null, { status: 201, headers: { ETag: '"1-1"' } });
  };
  assert.equal((await connect({ fetch: slowLink, timeoutMs: 400 }).put("k", value)).created, true);
  await assert.rejects(connect({ fetch: silence, timeoutMs: 50 }).put("k", value), kv.UnknownOutcome);
});

test("a signal ends every kind of call with its reason", async () => {
  const controller = new AbortController();
  const options = { signal: controller.signal };
  const stuck = connect({ fetch: silence });
  const watch = client.watch("aborted/", options);
  await watch.next();
  const calls = Promise.allSettled([stuck.get("k", options), stuck.put("k", "v", options), stuck.execute([op.get("k")], options),
    stuck.scan("", options).next(), stuck.transact((txn) => txn.get("k"), options), stuck.lease(2000, options), stuck.lock("k", options),
    client.wait("aborted/k", undefined, options), client.waitPrefix("aborted/", undefined, options), watch.next()]);
  await client.get("k");
  controller.abort("enough");
  assert.deepEqual(new Set((await calls).map(({ reason }) => reason)), new Set(["enough"]));
  await assert.rejects(client.put("aborted/k", "v", options), (reason) => reason === "enough");
  assert.equal(await client.count("aborted/"), 0);
});

// ---- transactions

test("a commit whose reply is lost neither reruns the function nor commits twice", async () => {
  let runs = 0;
  await connect({ fetch: inTurn(fetch, loseReply, loseReply), exactlyOnce: false }).transact(async (txn) => {
    runs++;
    txn.put("commits", `${(await txn.get("commits")) ?? ""}x`);
  });
  assert.deepEqual([runs, await client.get("commits")], [1, "x"]);
});

test("concurrent reads of a transaction see one state", async () => {
  const write = (value) => client.executeAtomically([op.put("pair/a", value), op.put("pair/b", value)]);
  await write("old");
  const thenWrite = (url, init) => fetch(url, init).finally(() => write("new"));
  const afterWrite = (url, init) => write("new").then(() => fetch(url, init));
  const seen = [];
  await connect({ fetch: inTurn(thenWrite, afterWrite) }).transact(async (txn) => seen.push(await Promise.all([txn.get("pair/a"), txn.get("pair/b")])));
  assert.deepEqual(seen, [["new", "new"]]);
});

test("an aborted transaction rejects, whether or not its function returns", async () => {
  for (const result of ["done", new Promise(() => undefined)]) {
    const controller = new AbortController();
    const body = () => (controller.abort("enough"), result);
    await assert.rejects(client.transact(body, { signal: controller.signal }), (reason) => reason === "enough");
  }
});

test("a transaction cannot be used after its function", async () => {
  const txn = await client.transact((given) => given);
  assert.throws(() => txn.put("k", "v"), /has ended/);
  await assert.rejects(txn.get("k"), /has ended/);
});

// ---- watches and waits

test("a watch resumes without loss or repeats, wherever its stream is cut", async () => {
  let limit = 0;
  const cut = async (url, init) => {
    const response = await fetch(url, init);
    let left = (limit += 61);
    const transform = (chunk, output) => {
      for (const byte of chunk) if (left-- > 0) output.enqueue(Uint8Array.of(byte));
      if (left <= 0) output.terminate();
    };
    return new Response(response.body.pipeThrough(new TransformStream({ transform })), response);
  };
  const watch = connect({ fetch: cut }).watch("cut/");
  await watch.next();
  const values = Array.from({ length: 12 }, (_, number) => `Köln: ${number}\n\n`);
  for (const value of values) await client.put("cut/k", value);
  const events = await take(watch, values.length);
  assert.deepEqual(events.map(({ value }) => value), values);
  assert.ok(limit > 3 * 61);
  const resumed = client.watch("cut/", { after: events[9].resumeToken });
  assert.deepEqual((await take(resumed, 2)).map(({ value }) => value), values.slice(10));
  await Promise.all([watch.return(), resumed.return()]);
});

test("a watch begins with the present records, follows several prefixes, and tells an expiry from a delete", async () => {
  await client.put("left/k", "v", { ttlMs: 600_000 });
  const watch = client.watch(["left/", "right/"], { initial: true });
  const [reset, put, synced] = await take(watch, 3);
  assert.deepEqual([reset.kind, put.key, put.ttlMs > 0, synced.kind], ["reset", "left/k", true, "synced"]);
  await client.delete("left/k");
  assert.deepEqual((await take(watch, 1)).map(({ kind, key, expired }) => [kind, key, expired]), [["delete", "left/k", false]]);
  await client.put("right/k", "v", { ttlMs: 1 });
  assert.deepEqual((await take(watch, 2)).map(({ kind, expired }) => [kind, expired]), [["put", undefined], ["delete", true]]);
  await watch.return();
});

test("a watch gives up on a lasting refusal, or without a node", async () => {
  await assert.rejects(connect({ fetch: refusal(401, "unauthenticated") }).watch("").next(), kv.Unauthenticated);
  await assert.rejects(connect({ nodes: deadUrl, timeoutMs: 50 }).watch("", { reconnectTimeoutMs: 0 }).next(), kv.Unavailable);
});

test("a watch starts no attempt after reconnectTimeoutMs", async (t) => {
  const { now } = Date;
  let attempts = 0;
  t.mock.method(Date, "now", () => now() + attempts * 20_000);
  const down = connect({ timeoutMs: 300_000, fetch: () => (attempts++, refusal(503, "unavailable")()) });
  await assert.rejects(down.watch("", { reconnectTimeoutMs: 59_000 }).next(), kv.Unavailable);
  assert.equal(attempts, 3);
});

test("a wait returns the state after a change, or at its timeout", async () => {
  assert.equal(await client.wait("w/k", undefined, { timeoutMs: 20 }), undefined);
  assert.deepEqual((await client.waitPrefix("w/", undefined, { timeoutMs: 0 })).entries, []);
  const [entry, listing] = await Promise.all([client.wait("w/k"), client.waitPrefix("w/"), client.put("w/k", "1")]);
  assert.deepEqual([entry.value, entry.contentType, listing.entries.map(({ key }) => key)], ["1", undefined, ["w/k"]]);
  assert.deepEqual(await client.wait("w/k", entry.version, { timeoutMs: 20 }), await client.getEntry("w/k"));
  assert.deepEqual(await client.waitPrefix("w/", listing.etag, { timeoutMs: 20 }), listing);
  const [gone, empty] = await Promise.all([client.wait("w/k", entry.version), client.waitPrefix("w/", listing.etag), client.delete("w/k")]);
  assert.deepEqual([gone, empty.entries], [undefined, []]);
});

test("a content type in a header is UTF-8", async () => {
  const contentType = 'text/plain; name="日é"';
  let header;
  const record = async (_, init) => ((header = init.headers.get("Content-Type")), new Response("", { status: 201, headers: { ETag: '"1-1"' } }));
  await connect({ fetch: record }).put("typed", new Uint8Array(16 << 20), { contentType });
  assert.equal(Buffer.from(header, "latin1").toString(), contentType);
  const replay = async () => new Response("v", { headers: { ETag: '"1-1"', "Content-Type": header } });
  assert.equal((await connect({ fetch: replay }).wait("typed")).contentType, contentType);
});

test("a wait leaves a node that another call finds silent", async () => {
  let [waits, isFrozen] = [0, false];
  const frozen = connect({ nodes: urls[0], fetch: (url, init) => (!isFrozen || (url.includes("wait=") && waits++ > 0) ? fetch : silence)(url, init) });
  await frozen.put("silent", "v");
  isFrozen = true;
  const waiting = frozen.wait("silent");
  await assert.rejects(frozen.get("k", { timeoutMs: 20 }), kv.Unavailable);
  await eventually(() => waits >= 2);
  assert.equal((await waiting).value, "v");
});

const waitsOf = (one, key) => [one.wait(key), one.waitPrefix(key), one.withLock(`lock/${key}`, () => true)];

test("the caller's timeout ends waits and locks only until the first answer ever", async () => {
  const noBackend = async () => new Response("<html>", { status: 503 });
  for (const options of [{ nodes: deadUrl }, { fetch: silence }, { fetch: noBackend }]) {
    const requests = [];
    const record = (url, init) => (requests.push(url), (options.fetch ?? fetch)(url, init));
    await Promise.all(waitsOf(connect({ ...options, fetch: record, timeoutMs: 50 }), "never").map((call) => assert.rejects(call, kv.Unavailable)));
    assert.deepEqual(requests.filter((url) => /wait=[1-9]/.test(url)), []);
  }
});

test("waits and locks outlast a later outage, and without a timeout also a first one, with a warning", async (t) => {
  const warn = t.mock.method(console, "warn", () => undefined);
  let [failures, isDown, skippedMs] = [0, false, 0];
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + skippedMs);
  const flaky = (url, init) => {
    if (!isDown) return fetch(url, init);
    [failures, skippedMs] = [failures + 1, skippedMs + 100_000]; // so each call ends after one attempt
    return Promise.reject(new TypeError("fetch failed"));
  };
  const [answered, untimed] = [connect({ fetch: flaky }), connect({ fetch: flaky, timeoutMs: undefined })];
  await answered.put("outage", "v");
  isDown = true;
  const calls = Promise.all([...waitsOf(answered, "outage"), ...waitsOf(untimed, "outage")]);
  await eventually(() => failures > 30);
  isDown = false;
  assert.ok((await calls).every(Boolean));
  assert.deepEqual(warn.mock.calls.map((call) => call.arguments[0].includes("waiting for the cluster")), [true]);
});

// ---- leases and locks

test("a lease holds its keys until it is revoked", async () => {
  const lease = await client.lease(60_000);
  await client.execute([op.put("leased/a", "v", { lease }), op.put("leased/b", "v")]);
  await client.touch("leased/b", { lease: lease.id });
  const entry = await client.getEntry("leased/b");
  assert.deepEqual([entry.lease, entry.ttlMs, lease.alive()], [lease.id, 60_000, true]);
  await lease.revoke();
  await lease.revoke();
  assert.deepEqual([lease.alive(), lease.signal.reason.code], [false, "lease_ended"]);
  await eventually(async () => (await client.count("leased/")) === 0);
  await assert.rejects(client.put("leased/a", "v", { lease }), kv.LeaseEnded);
});

test("L3: a holder counts from sending a confirmed renewal, and trusts 60% of the TTL", async (t) => {
  const granted = async () => new Response("id", { status: 201 });
  const revoked = async () => new Response(null, { status: 204 });
  const slowGrant = () => (skipTime(t, 500_000), granted());
  const lease = await connect({ fetch: inTurn(slowGrant, revoked) }).lease(1_000_000);
  assert.equal(lease.alive(), true);
  skipTime(t, 100_000);
  assert.equal(lease.alive(), false);
  await lease.revoke();

  const renewals = [];
  const short = await connect({ fetch: inTurn(granted, ...Array(99).fill(() => new Promise((reply) => renewals.push(reply)))) }).lease(2000);
  await eventually(() => renewals.length === 1);
  skipTime(t, 1200);
  renewals[0](await revoked());
  await eventually(() => renewals.length === 2);
  assert.equal(short.alive(), false, "the renewal was confirmed, but sent too long ago");
  await eventually(async () => (renewals.at(-1)(await refusal(410, "lease_ended")()), short.signal.aborted));
});

test("a lease renews itself", async () => {
  let renewals = 0;
  const count = async (url, init) => {
    const response = await fetch(url, init);
    renewals += response.status === 204;
    return response;
  };
  const lease = await connect({ fetch: count }).lease(5000);
  await eventually(() => renewals > 0 && lease.alive());
  await lease.revoke();
});

test("holders of a lock take turns, with growing tokens", async () => {
  const tokens = [];
  await Promise.all(Array.from({ length: 6 }, () => client.withLock("turns", async (lock) => {
    tokens.push(lock.token);
    await client.put("guarded", `${(await client.get("guarded")) ?? ""}x`);
  }, { ttlMs: 60_000 })));
  assert.deepEqual([await client.get("guarded"), await client.get("turns")], ["xxxxxx", undefined]);
  assert.deepEqual([...new Set(tokens)].sort(kv.compareVersions), tokens);
});

test("K1: a holder that has lost its lock learns it, and can neither write nor release", async () => {
  const first = await client.lock("fenced", { ttlMs: 60_000 });
  await client.executeAtomically([first.check(), op.put("report", "first")]);
  await client.delete("fenced");
  const second = await client.lock("fenced", { value: "second", ttlMs: 60_000 });
  await eventually(() => first.signal.aborted);
  assert.deepEqual([first.held(), second.held()], [false, true]);
  await assert.rejects(client.executeAtomically([first.check(), op.put("report", "late")]), { code: "condition_failed", operation: 0 });
  assert.deepEqual([await first.release(), await client.get("fenced"), await second.release()], [false, "second", true]);
});

test("withLock() throws if its lock was lost, unless the body has seen that", async () => {
  const losing = (then) => client.withLock("lost", async (lock) => then(lock, await client.delete("lost")), { ttlMs: 60_000 });
  await assert.rejects(losing(() => "done"), (error) => error instanceof kv.LockLost && error.cause instanceof kv.ConditionFailed);
  await assert.rejects(losing(() => { throw new RangeError(); }), RangeError);
  await losing((lock) => eventually(() => !lock.held()));
  await losing((lock) => eventually(() => lock.signal.aborted));
  await losing((lock) => assert.rejects(lock.update("late"), kv.ConditionFailed));
  assert.equal(await losing((lock) => lock.release()), false);
});

test("withLock() throws if its renewals have failed until another client had the lock", async () => {
  const cutOff = connect({ fetch: (url, init) => (init.method === "POST" && url.includes("/leases/") ? silence : fetch)(url, init) });
  const overtaken = async () => (await client.lock("overtaken")).release();
  await assert.rejects(cutOff.withLock("overtaken", overtaken, { ttlMs: 3000 }), { name: "LockLost", code: "lock_lost" });
});

test("withLock() takes its own unfinished update for no loss", async () => {
  for (let i = 0; i < 10; i++) await client.withLock(`updated/${i}`, (lock) => void lock.update("v").catch(() => undefined));
});

test("withLock() succeeds after a late renewal if its key is unchanged", async (t) => {
  assert.equal(await client.withLock("late", () => { skipTime(t, 500_000); return "done"; }, { ttlMs: 600_000 }), "done");
});

test("L3: a lock's signal is aborted when its renewals fail", async () => {
  let isCut = false;
  const cutOff = connect({ fetch: (url, init) => (isCut && init.method === "POST" && url.includes("/leases/") ? silence : fetch)(url, init) });
  let lock;
  await eventually(async () => (lock = await cutOff.lock("cut-off", { ttlMs: 2000 }).catch(() => undefined)));
  isCut = true;
  await eventually(() => lock.signal.aborted);
  assert.equal(lock.held(), false);
  await lock.release();
});

test("a write that a lost lock or job aborts after it was sent has an unknown outcome", async () => {
  for (const reason of [new kv.LeaseEnded("late"), new kv.JobLost("taken"), new kv.Forbidden("revoked")]) {
    const loss = new AbortController();
    const options = { signal: loss.signal };
    const losing = connect({ fetch: (url, init) => (url.includes("/v1/batch") ? loseReply(url, init).finally(() => loss.abort(reason)) : fetch(url, init)) });
    const key = `aborted/${reason.code}`;
    await assert.rejects(losing.executeAtomically([op.increment(key)], options), { code: "unknown_outcome", cause: reason });
    await assert.rejects(losing.executeAtomically([op.increment(key)], options), (error) => error === reason);
    assert.equal(await client.get(key), "1");
  }
});

test("an update that the lock's own signal aborts after it was sent has an unknown outcome", async (t) => {
  const losing = connect({ fetch: async (url, init) => {
    const reply = await fetch(url, init);
    if (!init.headers.has("If-Match")) return reply;
    await client.put("aborted/update", `after ${await client.get("aborted/update")}`);
    await eventually(() => lock.signal.aborted);
    return reply;
  } });
  const lock = await losing.lock("aborted/update", { ttlMs: 600_000 });
  t.after(() => lock.release());
  await assert.rejects(lock.update("written", { signal: lock.signal }), kv.UnknownOutcome);
  assert.equal(await client.get("aborted/update"), "after written");
});

test("a lock is lost when a refusal lasts, and a leader keeps it through an update without an answer", async () => {
  let failure;
  const faulty = connect({ ack: "local", fetch: async (url, init) => {
    if (init.method === "PUT") assert.match(url, /ack=committed/);
    return ((init.method === failure?.method && failure.fetch) || fetch)(url, init);
  } });
  const lock = await faulty.lock("doubt", { ttlMs: 600_000 });
  const controller = new AbortController();
  failure = { method: "PUT", fetch: (url, init) => loseReply(url, init).finally(() => controller.abort()) };
  await assert.rejects(lock.update("unanswered", { signal: controller.signal }), { name: "AbortError" });
  failure = undefined;
  await Promise.all([lock.update("one"), lock.update("two")]);
  await client.executeAtomically([lock.check()]);
  failure = { method: "GET", fetch: refusal(401, "unauthenticated") };
  await lock.update("ends the wait that is open");
  await eventually(() => lock.signal.aborted);
  assert.deepEqual([lock.signal.reason.code, await lock.release()], ["unauthenticated", true]);
});

test("a transaction refuses a generator, and advises no idempotency key", async () => {
  await assert.rejects(client.transact(async function* (txn) { yield txn.put("lazy", "v"); }), /cannot run a generator/);
  const unanswered = connect({ fetch: refusal(504, "unknown_outcome"), timeoutMs: 50 });
  await assert.rejects(unanswered.transact((txn) => txn.put("lazy", "v")), { code: "unknown_outcome", message: /read its keys/ });
});

test("K2: a waiter whose reply is lost gets its lock, and one that gives up leaves none", async () => {
  const lock = await connect({ fetch: inTurn(fetch, loseReply) }).lock("k2", { ttlMs: 60_000 });
  await assert.rejects(client.lock("k2", { timeoutMs: 20 }), { name: "LockTimeout", version: lock.token });
  await lock.release();

  const controller = new AbortController();
  const giveUp = (url, init) => loseReply(url, init).finally(() => controller.abort());
  await assert.rejects(connect({ fetch: inTurn(fetch, giveUp) }).lock("k2", { ttlMs: 3_600_000, signal: controller.signal }), { name: "AbortError" });
  await eventually(async () => (await client.get("k2")) === undefined);
});

test("K3: a waiter keeps its position when it sends a new request", async (t) => {
  const holder = await client.lock("queue", { ttlMs: 600_000 });
  const order = [];
  const join = (name, fetch) => connect({ fetch }).withLock("queue", () => order.push(name), { ttlMs: 600_000 });
  const parked = async (count) => eventually(async () => {
    const pages = await Promise.all(urls.map(async (url) => (await fetch(`${url}/metrics`)).text()));
    return [...pages.join("").matchAll(/^distrikv_waiting_requests\S* (\d+)/gm)].reduce((sum, [, number]) => sum + Number(number), 0) >= count;
  });
  let timeOut;
  const early = join("early", inTurn(fetch, () => new Promise((reply) => (timeOut = reply))));
  await eventually(() => timeOut);
  const late = join("late", fetch);
  await parked(2); // the holder follows its key
  skipTime(t, 30_000);
  timeOut(await refusal(412, "condition_failed")());
  await parked(3);
  await holder.release();
  await Promise.all([early, late]);
  assert.deepEqual(order, ["early", "late"]);
});

test("a transaction whose function leaves a read behind writes nothing", async () => {
  await client.put("careless/stock", "5");
  const lower = async (txn) => txn.put("careless/stock", String((await txn.get("careless/stock")) - 1));
  const bodies = [
    (txn) => { void lower(txn); },
    (txn) => { txn.put("careless/order", "tea"); void lower(txn); },
    async (txn) => { txn.put("careless/order", await txn.get("careless/stock")); void txn.scan("careless/").then(() => lower(txn)); }];
  for (const body of bodies) await assert.rejects(client.transact(body), { name: "TypeError", message: /a read was pending/ });
  assert.deepEqual([await client.get("careless/stock"), await client.get("careless/order")], ["5", undefined]);
});

test("a transaction commits the writes of a read that has ended just before its function", async () => {
  await client.transact(async (txn) => {
    const read = txn.get("prompt/stock");
    void read.then(async () => {
      for (let step = 0; step < 50; step++) await undefined;
      txn.put("prompt/stock", "4");
    });
    await read;
    txn.put("prompt/order", "tea");
  });
  assert.equal(await client.count("prompt/"), 2);
});

test("a bound that is undefined does not widen a delete", async () => {
  await client.put("bounded/a", "v");
  for (const range of [{ start: undefined }, { end: undefined }, { start: "bounded/", end: null }, { end: undefined, everything: true }]) {
    await assert.rejects(client.deleteAll("bounded/", range), { name: "TypeError", message: /the option (start|end) must be/ });
  }
  assert.equal(await client.count("bounded/"), 1);
});
