// Jest loads only CommonJS, and runs it in a context whose Uint8Array, Object and Error differ from those of fetch.
const [{ url }] = JSON.parse(process.env.NODES);

test.each(["distrikv/fetch", "distrikv"])("%s works in Jest", async (entryPoint) => {
  const { Client, ConditionFailed, ifMissing } = require(entryPoint);
  let attempts = 0;
  const nodes = () => [attempts++ === 0 ? url.replace(/\d+:8080/, "99:8080") : url];
  const client = new Client({ nodes, timeoutMs: 60_000, exactlyOnce: false });
  await client.put("jest/bytes", Buffer.from([255, 0]));
  expect((await client.getEntry("jest/bytes")).valueBytes).toEqual(Uint8Array.of(255, 0));
  await expect(client.put("jest/bytes", "again", { condition: ifMissing() })).rejects.toThrow(ConditionFailed);
  const entry = await client.withLock("jest/lock", () => client.wait("jest/lock"), { value: "me", ttlMs: 60_000 });
  expect([entry.value, entry.valueBytes]).toEqual(["me", Uint8Array.of(109, 101)]);
  expect((await client.getEntry("jest/bytes")).keyBytes).toEqual(Uint8Array.from(Buffer.from("jest/bytes")));
});

test.each(["distrikv/fetch", "distrikv"])("%s reads and retries under fake timers", async (entryPoint) => {
  const { Client } = require(entryPoint);
  const first = [url.replace(/\d+:8080/, "99:8080")];
  const client = new Client({ nodes: () => [first.pop() ?? url] });
  jest.useFakeTimers();
  try {
    await client.put("jest/timers", "v");
    expect(await Promise.all([client.get("jest/timers"), client.get("jest/none")])).toEqual(["v", undefined]);
  } finally {
    jest.useRealTimers();
  }
});

test("all entry points share their classes", () => {
  expect(require("distrikv").ConditionFailed).toBe(require("distrikv/fetch").ConditionFailed);
});

test("a worker extends its holds under fake timers", async () => {
  const { Client } = require("distrikv");
  const [extended, stop] = [Promise.withResolvers(), new AbortController()];
  const spy = (target, options) => (String(target).includes("/v1/receipts/") && extended.resolve(), fetch(target, options));
  const queue = new Client({ nodes: url, timeoutMs: 60_000, fetch: spy }).queue(`jest/${crypto.randomUUID()}`);
  await queue.add("job");
  jest.useFakeTimers();
  try {
    await queue.work(() => extended.promise.then(() => stop.abort()), { holdMs: 3000, signal: stop.signal });
    expect(await queue.status()).toMatchObject({ ready: 0, held: 0, dead: 0 });
  } finally {
    jest.useRealTimers();
  }
});
