import { setImmediate } from "node:timers/promises";
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import { KeyvStore } from "distrikv";
import Keyv from "keyv";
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
