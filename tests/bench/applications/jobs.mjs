// The Node application of ../job_queue.py: jobs.mjs distrikv|bullmq NODES
// Each line of its input is WORK QUEUE WORKERS JOB_BYTES OBJECTS PIPELINES SECONDS. In BullMQ, the workers are divided among
// OBJECTS instances of Worker, and ioredis pipelines its commands if PIPELINES is 1.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const [system, nodes] = process.argv.slice(2);
const JOBS_PER_BATCH = 1000;
const BYTES_PER_BATCH = 4 << 20;
/** Between two jobs whose pick-up is timed, so that the workers are waiting again. */
const PAUSE_MS = 5;
/** A process that has had no job for this long asks whether the queue is empty. */
const QUIET_MS = 50;

async function ours() {
  const { Client, op } = await import("distrikv/node");
  const client = new Client({ nodes: nodes.split(",").map((node) => `http://${node}`) });
  return (name, workers, value) => {
    const queue = client.queue(name);
    return {
      add: () => queue.add(value),
      addMany: (count) => client.executeAtomically(Array(count).fill(op.addJob(queue, value))),
      left: () => queue.status().then(({ ready, held }) => ready + held),
      unfinished: () => queue.status().then(({ ready, held }) => (ready > 0 ? 0 : held)), // in a backlog, a stop may cut off a slow take
      start(handle) {
        const stop = new AbortController();
        const ended = queue.work((job) => handle(job.id, job.value, job.attempt), { concurrency: workers, signal: stop.signal, onError: fail });
        return () => (stop.abort(), ended);
      },
    };
  };
}

async function bullmq() {
  const [{ Queue, Worker }, { Redis }] = await Promise.all([import("bullmq"), import("ioredis")]);
  return (name, workers, value, objects, enableAutoPipelining) => {
    const connect = () => new Redis(`redis://${nodes}`, { maxRetriesPerRequest: null, enableAutoPipelining });
    const queue = new Queue(name, { connection: connect(), defaultJobOptions: { removeOnComplete: true } });
    const connections = Array.from({ length: objects }, connect);
    return {
      add: () => queue.add("job", value),
      addMany: (count) => queue.addBulk(Array(count).fill({ name: "job", data: value })),
      left: () => queue.getJobCountByTypes("waiting", "active"),
      unfinished: () => queue.getActiveCount(),
      start(handle) {
        const all = connections.map((connection) => new Worker(name, async (job) => handle(job.id, job.data, job.attemptsStarted),
          { connection, concurrency: workers / objects }).on("error", fail));
        return () => Promise.all(all.map((worker) => worker.close()));
      },
    };
  };
}

function fail(error) {
  console.error(error);
  process.exit(1);
}

/** Calls `handle` for each job, which must run once. Returns a function that stops the workers, and gives the jobs' ids. */
function startWorkers(queue, handle) {
  const ids = new Set();
  const stop = queue.start((id, value, attempt) => {
    if (ids.has(id) || attempt !== 1 || value !== queue.value) fail(`the job ${id} ran twice, or has changed`);
    ids.add(id);
    handle();
  });
  return () => stop().then(() => ids);
}

/** Calls `handle` for each job until `until` has ended. Every job must be finished. */
async function withWorkers(queue, handle, until) {
  const stop = startWorkers(queue, handle);
  await until();
  await stop();
  if (await queue.unfinished()) fail("a job was not finished");
}

async function fill(queue, count) {
  const perBatch = Math.min(JOBS_PER_BATCH, Math.floor(BYTES_PER_BATCH / queue.value.length));
  for (let left = count; left > 0; left -= perBatch) await queue.addMany(Math.min(left, perBatch));
  return {};
}

/** Adds as many jobs as should last for `seconds`, and then starts the workers. The jobs during their start are not timed. */
async function drain(queue, seconds) {
  const [untimed, timed] = [2 * queue.workers, Math.max(2 * queue.workers, Math.ceil(queue.lastRate * seconds))];
  await fill(queue, untimed + timed);
  let [handled, began, end] = [0];
  const ended = new Promise((resolve) => (end = resolve));
  await withWorkers(queue, () => {
    if (++handled === untimed) began = performance.now();
    if (handled === untimed + timed) end(performance.now());
  }, () => ended);
  return { ops_per_second: (queue.lastRate = (1000 * timed) / ((await ended) - began)) };
}

/** The steps of one among several processes that drain a queue together. `fill` gets a number of jobs in place of SECONDS. */
const competing = {
  fill,
  start(queue) {
    queue.times = [];
    queue.stop = startWorkers(queue, () => queue.times.push(performance.timeOrigin + performance.now()));
    return {};
  },
  async awaitEmpty(queue) {
    for (let before = -1; before !== queue.times.length || (await queue.left()) > 0; await sleep(QUIET_MS)) before = queue.times.length;
    return {};
  },
  stop: async (queue) => ({ ids: [...(await queue.stop())], times_ms: queue.times }),
};

async function add(queue, seconds) {
  const began = performance.now();
  let added = 0;
  await Promise.all(Array.from({ length: queue.workers }, async () => {
    for (; performance.now() < began + 1000 * seconds; added++) await queue.add();
  }));
  return { ops_per_second: (1000 * added) / (performance.now() - began) };
}

/** From the call of add() to the call of the handler, for one job at a time. */
async function pickUp(queue, seconds) {
  const spent = [];
  let pick;
  const timeOne = async () => {
    const began = performance.now();
    const [picked] = await Promise.all([new Promise((resolve) => (pick = resolve)), queue.add()]);
    await sleep(PAUSE_MS);
    return picked - began;
  };
  await withWorkers(queue, () => pick(performance.now()), async () => {
    await sleep(200 * seconds);
    await timeOne();
    for (const end = performance.now() + 500 * seconds; performance.now() < end; ) spent.push(await timeOne());
  });
  spent.sort((a, b) => a - b);
  return { p50_ms: spent[Math.floor(spent.length / 2)], p99_ms: spent[Math.floor(spent.length * 0.99)] };
}

/** Its workers run until the process ends. */
async function idle(queue, seconds) {
  queue.stop ??= queue.start(() => fail("the queue is not empty"));
  return sleep(1000 * seconds, {});
}

const open = await { distrikv: ours, bullmq }[system]();
const queues = {};
for await (const line of createInterface({ input: process.stdin })) {
  const [work, name, ...numbers] = line.split(" ");
  const [workers, bytes, objects, pipelines, seconds] = numbers.map(Number);
  const value = "j".repeat(bytes);
  queues[name] ??= { ...open(name, workers, value, objects, pipelines === 1), workers, value, lastRate: 1000 };
  console.log(JSON.stringify(await { drain, add, pickup: pickUp, idle, ...competing }[work](queues[name], seconds)));
}
process.exit();
