// Concurrent writes of the users of TOKENS. Each may write only below its own name.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import { connect, eventually, plainBatches, urls } from "./cluster.js";

const tokens = JSON.parse(process.env.TOKENS);
const as = (token) => connect({ nodes: urls.map((url) => url.replace("http:", "https:")), token });
const outcome = (increment) => increment.then(({ value }) => value, ({ name }) => name);

test("with TLS the client finds the stream, where a forbidden key fails no other write", async (t) => {
  const [client, plain] = [as(tokens.ada), plainBatches(t)];
  await eventually(async () => ((plain.length = 0), await client.put("ada/1", "v"), plain.length === 0));
  const keys = ["ada/x", "bob/x", "ada/y"];
  assert.deepEqual(await Promise.all(keys.map((key) => outcome(client.increment(key)))), [1n, "Forbidden", 1n]);
  assert.deepEqual(plain, []);
});

test("each write has its own caller's token", async () => {
  const user = new AsyncLocalStorage();
  const client = as(() => tokens[user.getStore()]);
  const writes = [["ada", "ada/n"], ["bob", "ada/n"], ["bob", "bob/n"], ["ada", "bob/n"]];
  for (let count = 1n; count <= 5n; count++) {
    const outcomes = await Promise.all(writes.map(([name, key]) => user.run(name, () => outcome(client.increment(key)))));
    assert.deepEqual(outcomes, [count, "Forbidden", count, "Forbidden"]);
  }
});
