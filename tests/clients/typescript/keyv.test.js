import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import { KeyvStore } from "distrikv";
import Keyv from "keyv";
import * as test from "vitest";
import { connect } from "./cluster.js";

const client = connect();
const store = () => new KeyvStore(client);

/** As the manual says. */
class IterableKeyv extends Keyv {
  iterator = this.generateIterator(() => this.store.iterator());
}

test.describe("the suite", () => keyvTestSuite(test, Keyv, store));
test.describe("the iterator", () => keyvIteratorTests(test, IterableKeyv, store));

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
