// The Node application of ../clients.py: calls.mjs FORM HOST:PORT,...
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

const [form, addresses] = process.argv.slice(2);
const UNLOCK = 'return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])';
let prefix, keys, values;
const areRight = (found) => found.length === values.length && found.every((value, at) => value === values[at]);

// Each call takes the number of its key and of its caller, and returns false if its result is wrong.
async function ourCalls() {
  const { Client } = await import("distrikv");
  const client = new Client({ nodes: addresses.split(",").map((address) => `http://${address}`) });
  return {
    get: async (at) => (await client.get(keys[at])) === values[at],
    put: (at) => client.put(keys[at], values[at]),
    increment: (at) => client.increment(keys[at]),
    batch: async () => areRight((await client.getMany(keys)).map((entry) => entry.value)),
    transaction: (at) => client.transact(async (txn) => txn.put(keys[at], String(Number(await txn.get(keys[at])) + 1))),
    lock: (at) => client.withLock(keys[at], () => true),
    async scan() {
      const found = [];
      for await (const { value } of client.scan(prefix)) found.push(value);
      return areRight(found);
    },
  };
}

async function peerCalls() {
  const { Redis } = await import("ioredis");
  const redis = new Redis(`redis://${addresses}`, { enableAutoPipelining: form.includes("pipelining") });
  redis.defineCommand("unlock", { numberOfKeys: 1, lua: UNLOCK });
  const connections = []; // WATCH needs one for each caller
  return {
    get: async (at) => (await redis.get(keys[at])) === values[at],
    put: (at) => redis.set(keys[at], values[at]),
    increment: (at) => redis.incr(keys[at]),
    batch: async () => areRight(await redis.mget(keys)),
    async transaction(at, caller) {
      const own = (connections[caller] ??= redis.duplicate());
      const [, [, value]] = await own.pipeline().watch(keys[at]).get(keys[at]).exec();
      return (await own.multi().set(keys[at], Number(value) + 1).exec()) !== null;
    },
    async lock(at) {
      const token = randomUUID();
      return (await redis.set(keys[at], token, "PX", 15_000, "NX")) === "OK" && (await redis.unlock(keys[at], token)) === 1;
    },
  };
}

const works = await (form === "distrikv" ? ourCalls() : peerCalls());
for await (const line of createInterface({ input: process.stdin })) {
  const words = line.split(" ");
  const call = works[words[0]];
  const [, callers, , count, valueBytes, seconds] = words.map(Number);
  prefix = words[2];
  keys = Array.from({ length: count }, (_, number) => `${prefix}${1000 + number}`);
  values = keys.map((key) => Buffer.from(key.padEnd(valueBytes, "v")).toString()); // padEnd alone gives a rope
  let calls = 0;
  const cpu = process.cpuUsage();
  const start = performance.now();
  const elapsed = () => (performance.now() - start) / 1000;
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    for (let at = caller; at === caller || elapsed() < seconds; at += callers, calls++) {
      if ((await call(at % count, caller)) === false) throw new Error("wrong result");
    }
  }));
  const { user, system } = process.cpuUsage(cpu);
  console.log(JSON.stringify({ calls, seconds: elapsed(), cpu_seconds: (user + system) / 1e6 }));
}
