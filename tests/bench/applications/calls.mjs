// The Node application of ../clients.py. ../client_programs.py describes its arguments and its input.
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

const [form, addresses] = process.argv.slice(2);
const UNLOCK = 'return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])';
let prefix, keys, values;
const areRight = (found) => found.length === values.length && found.every((value, at) => value === values[at]);

// Each call takes the number of its key, and returns false if its result is wrong.
async function ourCalls() {
  const { Client } = await import("distrikv");
  const client = new Client({ nodes: addresses.split(","), token: process.env.BENCH_TOKEN, ...(form.endsWith("without the stream") && { stream: false }) });
  return {
    sessionStore: async (options) => new (await import("distrikv/express-session")).SessionStore(client, options),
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
  const { Peer } = await import("./calls_peer.mjs");
  const peer = new Peer(addresses, form);
  const { redis } = peer;
  const unlock = await redis.script("load", UNLOCK);
  // connect-redis expects the arguments of node-redis.
  const sessions = { get: (key) => redis.get(key), set: (key, value, { expiration }) => peer.write("set", key, value, expiration.type, expiration.value) };
  return {
    sessionStore: async (options) => new (await import("connect-redis")).RedisStore({ client: sessions, ...options }),
    get: async (at) => (await redis.get(keys[at])) === values[at],
    put: (at) => peer.write("set", keys[at], values[at]),
    increment: (at) => peer.write("incr", keys[at]),
    batch: async () => areRight(await redis.mget(keys)),
    transaction: (at) => peer.alone(async (own) => {
      const [, [, value]] = await own.pipeline().watch(keys[at]).get(keys[at]).exec();
      return (await peer.confirmed(own, [["multi"], ["set", keys[at], Number(value) + 1], ["exec"]]))[2] !== null;
    }),
    async lock(at) {
      const token = randomUUID();
      return (await peer.write("set", keys[at], token, "PX", 15_000, "NX")) === "OK" && (await peer.write("evalsha", unlock, 1, keys[at], token)) === 1;
    },
  };
}

async function measure(call, callers, seconds) {
  let calls = 0, steadyRate;
  const cpu = process.cpuUsage();
  const start = performance.now();
  const elapsed = () => (performance.now() - start) / 1000;
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    for (let at = caller; at === caller || elapsed() < seconds; at += callers, calls++) {
      if ((await call(at % keys.length)) === false) throw new Error("wrong result");
    }
    steadyRate ??= calls / elapsed(); // once a caller stops, the others may stall in WAITAOF
  }));
  const { user, system } = process.cpuUsage(cpu);
  return { calls, seconds: Math.min(elapsed(), calls / steadyRate), cpu_seconds: (user + system) / 1e6 };
}

const works = await (form.startsWith("distrikv") ? ourCalls() : peerCalls());
let mixed = 0, port;
works.mix = (at) => (++mixed % 10 === 0 ? works.put(at) : works.get(at));
for await (const line of createInterface({ input: process.stdin })) {
  const words = line.split(" ");
  const [, callers, , count, valueBytes, seconds] = words.map(Number);
  prefix = words[2];
  if (words[0] === "web") {
    port ??= await (await import("./calls_web.mjs")).serve(await works.sessionStore({ prefix, disableTouch: true }));
    console.log(JSON.stringify({ port }));
    continue;
  }
  keys = Array.from({ length: count }, (_, number) => `${prefix}${1000 + number}`);
  values = keys.map((key) => Buffer.from(key.padEnd(valueBytes, "v")).toString()); // padEnd alone gives a rope
  console.log(JSON.stringify(await measure(works[words[0]], callers, seconds)));
}
