// Locks, leases and watches with `await using`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, eventually, kv, outputOf, urls } from "./cluster.js";

const client = connect();
const newKey = () => `using/${crypto.randomUUID()}`;
const ttlMs = 600_000;

test("a block's end releases its lock and revokes its lease, also after an error", async () => {
  const [lockKey, leasedKey, failure] = [newKey(), newKey(), new Error("of the block")];
  for (const fails of [false, true]) {
    const thrown = await (async () => {
      await using lock = await client.lock(lockKey, { ttlMs });
      await using lease = await client.lease(ttlMs);
      await client.put(leasedKey, "v", { lease });
      assert.equal(lock.held(), true);
      if (fails) throw failure;
    })().catch((error) => error);
    assert.equal(thrown, fails ? failure : undefined);
    assert.equal(await client.get(lockKey), undefined);
    await eventually(async () => await client.get(leasedKey) === undefined);
  }
});

test("a block may release its lock and revoke its lease itself", async () => {
  await using lock = await client.lock(newKey(), { ttlMs });
  await using lease = await client.lease(ttlMs);
  assert.equal(await lock.release(), true);
  await lease.revoke();
});

test("a block that has lost its lock ends with LockLost, unless it knows", async () => {
  const lose = async (after) => {
    await using lock = await client.lock(newKey(), { ttlMs });
    await client.delete(lock.key);
    await after(lock);
  };
  await assert.rejects(lose(() => undefined), kv.LockLost);
  await lose((lock) => eventually(() => !lock.held()));
});

test("a block's end does not fail if no node answers", async () => {
  let isCut = false;
  const cut = connect({ fetch: (...request) => (isCut ? Promise.resolve(new Response("", { status: 403 })) : fetch(...request)) });
  await using lock = await cut.lock(newKey(), { ttlMs });
  await using lease = await cut.lease(ttlMs);
  assert.deepEqual([lock.held(), lease.alive()], [true, true]);
  isCut = true;
});

test("a block's end ends its watch, and a loop that waits for the next change", async () => {
  const kinds = [];
  let loop;
  {
    await using watch = client.watch(newKey());
    loop = (async () => { for await (const { kind } of watch) kinds.push(kind); })();
    await eventually(() => kinds.length > 0);
  }
  await loop;
  assert.deepEqual(kinds, ["open"]);
});

test("nothing keeps the process running after the block", async () => {
  assert.equal(await outputOf(`
    const client = new Client({ nodes: "${urls[0]}", timeoutMs: 60_000 });
    await using lock = await client.lock("${newKey()}"), lease = await client.lease(15_000);
    await using unused = client.watch("using/"), connecting = client.watch("using/"), open = client.watch("using/");
    console.log((await open.next()).value.kind);
    connecting.next();
  `), "open\n");
});
