import { setImmediate } from "node:timers/promises";
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import { KeyvStore } from "distrikv";
import Keyv6 from "keyv";
import Keyv from "keyv-5";
import timekeeper from "timekeeper";
import * as test from "vitest";
import { connect } from "./cluster.js";

const client = connect();
const store = () => new KeyvStore(client);

// The suite is written for a local store. It leaves some calls running, which then change the next test's keys.
const running = [];
const suiteClient = new Proxy(client, {
  get: (_, method) => (...given) => {
    const result = client[method](...given);
    running.push(result);
    return result;
  },
});
test.afterEach(async () => {
  await setImmediate(); // Keyv calls the store a few ticks after it is called
  await Promise.all(running.splice(0));
});

// It also expects to read a key within 1 s of writing it. In those tests Keyv's clock stands still, and the cluster's TTL is longer.
let ttlFactor = 1;
test.beforeEach(({ task }) => {
  const waitsForExpiry = /when expires|expired values/.test(task.name);
  ttlFactor = waitsForExpiry ? 1 : 1000;
  if (!waitsForExpiry) timekeeper.freeze();
  return timekeeper.reset;
});

class SuiteStore extends KeyvStore {
  set(key, value, ttlMs) {
    return super.set(key, value, ttlMs * ttlFactor);
  }
}
const suiteStore = () => new SuiteStore(suiteClient);

/** As the manual says. */
class IterableKeyv extends Keyv {
  iterator = this.generateIterator(() => this.store.iterator());
}

test.describe("the suite", () => keyvTestSuite(test, Keyv, suiteStore));
test.describe("the iterator", () => keyvIteratorTests(test, IterableKeyv, suiteStore));

test.it("a key expires in the cluster", async ({ expect }) => {
  await new Keyv({ store: store(), namespace: "ttl" }).set("k", "v", 600_000);
  expect((await client.getEntry("ttl:k")).ttlMs).toBeGreaterThan(300_000);
});

test.it("Keyvs that share a store keep their own keys, and cannot clear each other's", async ({ expect }) => {
  const shared = store();
  const [first, second] = ["first", "second"].map((namespace) => new Keyv({ store: shared, namespace }));
  const errors = [];
  first.on("error", ({ message }) => errors.push(message));
  await Promise.all([first.set("k", 1), second.set("k", 2)]);
  await first.clear();
  expect(errors.join()).toMatch(/give each its own/);
  expect([await client.count("first:k"), await first.get("k"), await second.get("k")]).toEqual([1, 1, 2]);
});

test.it("without a namespace, clear() deletes only Keyv's keys", async ({ expect }) => {
  const keyv = new Keyv({ store: store(), namespace: undefined });
  await Promise.all([keyv.set("mine", 1), client.put("theirs", "2")]);
  await keyv.clear();
  expect([await keyv.get("mine"), await client.get("theirs")]).toEqual([undefined, "2"]);
});

test.it("has() reports a failure as an event", async ({ expect }) => {
  const keyv = new Keyv({ store: new KeyvStore(connect({ nodes: () => { throw new Error("no nodes"); } })) });
  const errors = [];
  keyv.on("error", (error) => errors.push(error));
  expect([await keyv.has("k"), errors.length]).toEqual([false, 1]);
});

test.it("an application can give the store methods of its own", ({ expect }) => {
  const has = () => true;
  expect(Object.assign(store(), { has }).has).toBe(has);
});

test.it("reading all of the store's properties leaves it one for Keyv 5", async ({ expect }) => {
  const read = store();
  for (const name of Object.getOwnPropertyNames(KeyvStore.prototype)) JSON.stringify(read[name]);
  await new Keyv({ store: read, namespace: "read" }).set("k", "v", 600_000);
  expect((await client.getEntry("read:k")).ttlMs).toBeGreaterThan(300_000);
});

// The suite has no release for Keyv 6.
test.describe("Keyv 6", () => {
  const open = (namespace, options) => new Keyv6({ store: store(), namespace, ...options });

  test.it("shares its entries with Keyv 5", async ({ expect }) => {
    const [older, newer] = [new Keyv({ store: store(), namespace: "both" }), open("both")];
    expect([await older.set("old", { a: 1 }), await newer.set("new", Buffer.of(255))]).toEqual([true, true]);
    expect([await newer.get("old"), await older.get("new")]).toEqual([{ a: 1 }, Buffer.of(255)]);
  });

  test.it("a key expires in the cluster", async ({ expect }) => {
    const keyv = open("ttl6");
    await Promise.all([keyv.set("one", 1, 600_000), keyv.setMany([{ key: "many", value: 1, ttl: 600_000 }]), keyv.set("never", 1)]);
    const [one, many, never] = await client.getMany(["ttl6:one", "ttl6:many", "ttl6:never"]);
    for (const { ttlMs } of [one, many]) expect(ttlMs).toSatisfy((ms) => ms > 300_000 && ms <= 600_000);
    expect(never.ttlMs).toBeUndefined();
  });

  test.it.for([true, false])("works on many keys, with checkExpired: %s", async (checkExpired, { expect }) => {
    const keyv = open("many6", { checkExpired });
    expect(await keyv.setMany([{ key: "a", value: 0 }, { key: "b", value: 2 }, { key: "a", value: 1 }])).toEqual([true, true, true]);
    expect(await keyv.getMany(["a", "none", "b"])).toEqual([1, undefined, 2]);
    expect([await keyv.has("a"), await keyv.has("none"), await keyv.hasMany(["none", "b"])]).toEqual([true, false, [false, true]]);
    expect([await keyv.deleteMany(["a", "none"]), await keyv.delete("b"), await client.count("many6:")]).toEqual([[true, false], true, 0]);
  });

  test.it.for(["own6", undefined])("iterates and clears only the namespace %s", async (namespace, { expect }) => {
    const [keyv, other, lookalike] = [open(namespace), open("other6"), `${namespace ?? "keyv"}:k`];
    await keyv.clear();
    await Promise.all([keyv.set("k", 1), keyv.set(lookalike, 2), other.set("k", 3)]);
    expect(Object.fromEntries(await Array.fromAsync(keyv.iterator()))).toEqual({ k: 1, [lookalike]: 2 });
    await keyv.clear();
    expect([await keyv.get("k"), await keyv.get(lookalike), await other.get("k")]).toEqual([undefined, undefined, 3]);
  });

  test.it("refuses a store that has another Keyv's namespace", async ({ expect }) => {
    const shared = store();
    const first = new Keyv6({ store: shared, namespace: "first6" });
    for (const namespace of ["second6", undefined]) expect(() => new Keyv6({ store: shared, namespace })).toThrow(/give each its own/);
    expect(() => new Keyv({ store: shared, namespace: "first6" })).toThrow(/give each its own/);
    await first.set("k", 1);
    first.namespace = "renamed6";
    await first.set("k", 2);
    expect([await client.count("first6:"), await client.count("second6:"), await client.count("renamed6:")]).toEqual([1, 0, 1]);
  });
});
