import assert from "node:assert/strict";
import { test } from "node:test";
import { compareVersions } from "distrikv";
import { connect, nodes, take, urls } from "./cluster.js";

test("writes, a watch, a wait and a lock outlive the node that they use", async () => {
  let known = urls.slice(0, 1);
  const client = connect({ nodes: () => known });
  const keys = [..."abcdefgh"].map((name) => `counter/${name}`);
  const watch = client.watch("counter/");
  await watch.next();
  const lock = await client.lock("leader", { ttlMs: 60_000 });
  const [successor, waiting] = [client.lock("leader"), client.wait("done")];

  await Promise.all(keys.map(async (key) => {
    for (let count = 1n; count <= 10n; count++) {
      const increment = client.increment(key);
      if (key === keys[0] && count === 5n) {
        known = urls;
        process.kill(nodes[0].pid, "SIGKILL");
      }
      assert.equal((await increment).value, count);
    }
  }));

  const events = await take(watch, 10 * keys.length);
  for (const key of keys) assert.equal(events.filter((event) => event.key === key).map(({ value }) => value).join(), "1,2,3,4,5,6,7,8,9,10");
  await watch.return();
  await client.put("done", "yes");
  assert.equal((await waiting).value, "yes");
  assert.equal(await lock.release(), true);
  assert.ok(compareVersions((await successor).token, lock.token) > 0);
  await (await successor).release();
});
