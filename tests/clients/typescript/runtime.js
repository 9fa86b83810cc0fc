// What depends on a runtime's own fetch. run.py runs it in Deno and in Bun.
import assert from "node:assert/strict";
import { op } from "distrikv";
import { connect, take, urls } from "./cluster.js";

const prefix = `${crypto.randomUUID()}/`;
const client = connect();

// This write must not be resent once it may have arrived, so the client has to recognize a refused connection.
let attempts = 0;
const nodes = () => (attempts++ === 0 ? [urls[0].replace(/\d+:8080/, "99:8080")] : urls);
assert.equal((await connect({ nodes, exactlyOnce: false }).increment(`${prefix}count`)).value, 1n);

const watch = client.watch(`${prefix}bytes`);
await watch.next();
await client.put(`${prefix}bytes`, Uint8Array.of(255, 0));
assert.deepEqual((await take(watch, 1))[0].valueBytes, Uint8Array.of(255, 0));
await watch.return();
// A watch that has ended must not keep its request.
const openAndEnd = async () => { for await (const _ of client.watch(prefix)) break; };
for (let round = 0; round < 3; round++) await Promise.all(Array.from({ length: 100 }, openAndEnd));
await assert.rejects(client.wait(`${prefix}never`, undefined, { signal: AbortSignal.timeout(10) }), { name: "TimeoutError" });

// More waits than Bun runs by default. They must not keep the lock's requests or the put from being sent.
const limit = typeof Bun === "undefined" || process.env.BUN_CONFIG_MAX_HTTP_REQUESTS ? Infinity : 192;
for (const round of [1, 2]) {
  const lock = await client.lock(`${prefix}lock`, { ttlMs: 600_000 });
  const waits = Promise.allSettled(Array.from({ length: 300 }, () => client.wait(`${prefix}${round}`)));
  await lock.update("still mine");
  await client.put(`${prefix}${round}`, "done");
  const refused = (await waits).filter(({ value }) => value?.value !== "done");
  assert.equal(refused.length, Math.max(0, 301 - limit));
  for (const { reason } of refused) assert.match(reason.message, /BUN_CONFIG_MAX_HTTP_REQUESTS/);
  assert.equal(await lock.release(), true);
}

{
  await using lock = await client.lock(`${prefix}using`), lease = await client.lease(15_000), changes = client.watch(prefix);
  assert.deepEqual([lock.held(), lease.alive(), (await changes.next()).value.kind], [true, true, "open"]);
}
assert.equal(await client.get(`${prefix}using`), undefined);

// A worker's open take ends with its signal, or the process would not exit.
const [queue, stop] = [client.queue(`${prefix}jobs`), new AbortController()];
await queue.add(Uint8Array.of(255, 0), { idempotencyKey: prefix });
await queue.work(async (job) => {
  await job.finish([op.put(`${prefix}job`, job.valueBytes)]);
  stop.abort();
}, { concurrency: 300, signal: stop.signal });
assert.deepEqual((await client.getEntry(`${prefix}job`)).valueBytes, Uint8Array.of(255, 0));
assert.equal(await queue.take({ timeoutMs: 0 }), undefined);
