// Queue.work() of either entry point: worker.mjs MODULE SETTINGS. ../README.md has the steps and the events.
import { AsyncLocalStorage } from "node:async_hooks";
import { existsSync, writeFileSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";

const POLL_MS = 20;
const kv = await import(process.argv[2]);
const settings = JSON.parse(process.argv[3]);
const tenant = new AsyncLocalStorage();

function report(event, fields) {
  writeSync(1, `${JSON.stringify({ event, ...fields })}\n`);
}

function wordsOf(job) {
  return Buffer.from(job.valueBytes).toString().split("\n", 1)[0].trim().split(" ");
}

function* generator() { yield; }
async function* asyncGenerator() { yield; }

const RESULTS = {
  generator,
  "async-generator": asyncGenerator,
  iterator: () => [1].values(),
  error: () => runInNewContext('new Error("returned")'), // of another realm, as in Jest
  permanent: () => new kv.PermanentError("returned"),
  message: () => ({ message: "sent" }),
};
const STEPS = {
  open: (_, gate) => writeFileSync(gate, ""),
  async await(job, what) {
    // Only the library's own handles may keep the process alive.
    while (!(what === "stop" ? job.stopping.aborted : what === "cancel" ? job.signal.aborted : existsSync(what))) {
      await sleep(POLL_MS, undefined, { ref: false });
    }
  },
  sleep: (_, ms) => sleep(Number(ms)),
  block: (_, ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(ms)),
  tenant: (_, name) => tenant.enterWith(name),
  crash: () => process.kill(process.pid, "SIGKILL"),
  extend: (job, ms) => job.extend(Number(ms)),
  finish: (job, key) => job.finish([kv.op.increment(key, 1)]),
  "give-back": (job, ms) => job.giveBack(Number(ms)),
  snooze: (job, ms) => job.snooze(Number(ms)),
  "set-aside": (job, text) => job.setAside(text),
  fail(_, text) { throw new Error(text); },
  permanent(_, text) { throw new kv.PermanentError(text); },
  abort(job) { throw job.signal.reason; },
};

async function handle(job) {
  const [name, ...steps] = wordsOf(job);
  const tell = (event, fields) => report(event, { job: name, try_number: job.attempt, cancelled: job.signal.aborted, ...fields });
  tell("start", { size: job.valueBytes.length, content_type: job.contentType ?? "", tenant: tenant.getStore() });
  for (const step of steps) {
    const [verb, text] = step.split("=");
    if (verb === "return") return RESULTS[text]();
    if (verb !== "pass") {
      await STEPS[verb](job, text);
      tell(step);
    } else if (existsSync(text)) break;
  }
  tell("return");
}

function blockInEachTurn() {
  STEPS.block(undefined, settings.busy_ms);
  setImmediate(blockInEachTurn);
}

const stop = new AbortController();
process.on("SIGTERM", () => stop.abort());
const token = settings.has_token_function ? () => (tenant.getStore() === "work" ? settings.token : "of-another-tenant") : settings.token;
const client = new kv.Client({ nodes: settings.urls, timeoutMs: settings.timeout_ms, token: token || undefined });
tenant.enterWith("work");
if (settings.busy_ms) {
  await client.queue(settings.queue).status(); // connecting takes many turns
  blockInEachTurn();
}
try {
  await client.queue(settings.queue).work(settings.is_generator ? generator : handle, {
    signal: stop.signal,
    concurrency: settings.slots,
    holdMs: settings.hold_ms,
    tries: settings.tries,
    retryDelayMs: settings.pause_ms,
    timeLimitMs: settings.time_limit_ms,
    gracePeriodMs: settings.grace_ms,
    onError: (error, job) => report("error", { job: job ? wordsOf(job)[0] : "", text: String(error).slice(0, 300) }),
  });
} catch (error) {
  console.error(`${error.constructor.name}: ${error.message}`);
  process.exitCode = 1;
}
if (settings.exits) process.exit(); // a handler's own call may still be open
