// An application's test installs fake timers after the import, and never advances them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, kv, startWorker } from "./cluster.js";

const newQueue = (client) => client.queue(`fake-timers/${crypto.randomUUID()}`);

for (const isClockFrozen of [false, true]) {
  test(`a worker extends its holds${isClockFrozen ? ", although the clock stands still" : ""}`, async (t) => {
    const extended = Promise.withResolvers();
    const queue = newQueue(connect({ fetch(url, options) {
      if (String(url).includes("/v1/receipts/")) extended.resolve();
      return fetch(url, options);
    } }));
    await queue.add("job");
    t.mock.timers.enable({ apis: ["setTimeout"] });
    if (isClockFrozen) t.mock.method(performance, "now", () => 0);
    const { stop, errors } = startWorker(t, queue, () => extended.promise, { holdMs: 3000 });
    await extended.promise;
    await stop();
    assert.deepEqual(errors, []);
  });
}

test("a handler's time limit and a worker's grace period end", async (t) => {
  const queue = newQueue(connect());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  for (const options of [{ timeLimitMs: 100 }, { gracePeriodMs: 100 }]) {
    await queue.add("job");
    const [started, cancelled] = [Promise.withResolvers(), Promise.withResolvers()];
    const { stop } = startWorker(t, queue, ({ signal }) => {
      signal.addEventListener("abort", () => cancelled.resolve(signal.reason));
      started.resolve();
      return options.timeLimitMs ? cancelled.promise : new Promise(() => undefined);
    }, options);
    await started.promise;
    if (options.timeLimitMs) assert.ok(await cancelled.promise instanceof kv.TimeLimitExceeded);
    await stop();
  }
});

test("a call to a silent node times out", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const silent = (_, { signal }) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  await assert.rejects(connect({ fetch: silent, timeoutMs: 200 }).get("k"), kv.Unavailable);
});
