// The Node application of ../clients.py: calls.mjs FORM WORK HOST:PORT KEYS
import { createInterface } from "node:readline";

const [form, work, address, keyCount] = process.argv.slice(2);
const VALUE = "v".repeat(100);
const size = { get: 1, 32: 32, batch: 100 }[work];
const allKeys = Array.from({ length: Number(keyCount) }, (_, number) => `key:${String(number).padStart(12, "0")}`);
const groups = Array.from({ length: allKeys.length / size }, (_, group) => allKeys.slice(group * size, (group + 1) * size));

let client, getMany;
if (form.startsWith("distrikv")) {
  const { Client } = await import(form);
  client = new Client({ nodes: `http://${address}` });
  getMany = async (keys) => (await client.getMany(keys)).map((entry) => entry.value);
} else {
  const { Redis } = await import("ioredis");
  client = new Redis(`redis://${address}`, { enableAutoPipelining: form.includes("auto-pipelining") });
  getMany = (keys) => client.mget(keys);
}
const call = { get: (keys) => client.get(keys[0]), 32: (keys) => Promise.all(keys.map((key) => client.get(key))), batch: getMany }[work];
const isValue = (value) => value === VALUE;

for await (const line of createInterface({ input: process.stdin })) {
  const spent = [];
  const cpu = process.cpuUsage();
  for (let now = performance.now(), end = now + 1000 * Number(line); now < end; ) {
    const before = now;
    const result = await call(groups[spent.length % groups.length]);
    if (!(size === 1 ? isValue(result) : result.every(isValue))) throw new Error("wrong result");
    now = performance.now();
    spent.push(1000 * (now - before));
  }
  const { user, system } = process.cpuUsage(cpu);
  spent.sort((a, b) => a - b);
  const quantile = (share) => spent[Math.floor(spent.length * share)];
  console.log(JSON.stringify({ calls: spent.length, cpu_seconds: (user + system) / 1e6, p50_us: quantile(0.5), p99_us: quantile(0.99) }));
}
