// Concurrent increments on streams, beside failing nodes. The shard s1 is on a and b, and s2 only on d. Each test continues with the last one's cluster.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { slotOf } from "./node_modules/distrikv/dist/slots.js";
import { connect, eventually, nodes, urls } from "./cluster.js";

const client = connect({ nodes: urls.slice(0, 3) });
const signal = (node, name) => process.kill(nodes["abcd".indexOf(node)].pid, name);
const distrikv = (...words) => promisify(execFile)(process.env.DISTRIKV, [...words, "--node", `${new URL(urls[2]).hostname}:7001`]);
const untilHealthy = () => eventually(async () => (await distrikv("status").catch((failure) => failure)).stdout.includes("All is well"));
const shard = async (name) => (await (await fetch(`${urls[2]}/v1/topology`)).json()).shards.find((one) => one.name === name);
const keysFor = (t) => Array.from({ length: 60 }, (_, number) => `${t.name}/${number}`);

async function keysOf(t, name) {
  const { slots } = await shard(name);
  return keysFor(t).filter((key) => slots.some(([first, last]) => first <= slotOf(key) && slotOf(key) <= last));
}

/** Increments each key again and again, from before `fault` until after it. The fault begins while calls are open. */
async function countThrough(t, fault) {
  let [isOver, ending] = [false];
  await Promise.all(keysFor(t).map(async (key) => {
    for (let count = 1n, left = 3; left > 0; count++, left -= isOver) {
      const increment = client.increment(key);
      if (count >= 5n) setImmediate(() => (ending ??= fault().finally(() => (isOver = true))));
      assert.equal((await increment).value, count);
    }
  }));
  await ending;
}

/** Starts increments of s2, in the same turns as some of s1. Returns once the latter have succeeded. */
async function writeBeside(t, writer = client) {
  const [sound, stalled] = [await keysOf(t, "s1"), await keysOf(t, "s2")];
  const pending = [];
  await writer.get(sound[0]);
  for (let count = 1n; count <= 5n; count++) {
    pending.push(...stalled.map((key) => writer.increment(key).catch((error) => error)));
    for (const { value } of await Promise.all(sound.map((key) => writer.increment(key)))) assert.equal(value, count);
  }
  return { stalled, ended: Promise.all(pending) };
}

test("a migration", (t) => countThrough(t, () => distrikv("shard", "add", "s3", "c", "a")));

test("a frozen shard", async (t) => {
  signal("d", "SIGSTOP");
  const { stalled, ended } = await writeBeside(t).finally(() => signal("d", "SIGCONT"));
  assert.deepEqual((await ended).filter((result) => result instanceof Error), []);
  assert.deepEqual((await client.getMany(stalled)).map(({ value }) => value), stalled.map(() => "5"));
});

for (const [name, fault] of [["a frozen primary", "SIGSTOP"], ["a killed primary", "SIGKILL"]]) {
  test(name, async (t) => {
    await untilHealthy();
    const { primary } = await shard("s1");
    await countThrough(t, async () => {
      signal(primary, fault);
      await eventually(async () => (await shard("s1")).primary !== primary);
      if (fault === "SIGSTOP") signal(primary, "SIGCONT");
    });
  });
}

test("a dead shard", async (t) => {
  signal("d", "SIGKILL");
  const { ended } = await writeBeside(t, connect({ nodes: urls[2], timeoutMs: 4000 }));
  for (const { name } of await ended) assert.match(name, /^(Unavailable|UnknownOutcome)$/);
});
