// The cluster that run.py has started, and what the tests share.
import { execFile } from "node:child_process";
import { ClientRequest } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const entryPoint = process.env.ENTRY_POINT ?? "distrikv";
export const kv = await import(entryPoint);
export const nodes = JSON.parse(process.env.NODES);
export const urls = nodes.map(({ url }) => url);
export const connect = (options) => new kv.Client({ nodes: urls, timeoutMs: 60_000, ...options });

const skips = new WeakMap();

/** Sets the wall clock forward until the test ends, as after a suspended machine wakes. */
export function skipTime(t, ms) {
  const { now } = Date;
  if (!skips.has(t)) t.mock.method(Date, "now", () => now() + skips.get(t));
  skips.set(t, (skips.get(t) ?? 0) + ms);
}

export async function eventually(condition) {
  for (let tries = 0; !(await condition()); tries++) {
    if (tries > 3000) throw new Error(`timed out waiting for ${condition}`);
    await sleep(20);
  }
}

/** The watch's next events, without "open". */
export async function take(watch, count) {
  const events = [];
  while (events.length < count) {
    const { value } = await watch.next();
    if (value.kind !== "open") events.push(value);
  }
  return events;
}

/** Runs a worker until the test ends, or until its stop() is called. `errors` has what it has reported. */
export function startWorker(t, queue, handler, options) {
  const [controller, errors] = [new AbortController(), []];
  const ended = queue.work(handler, { signal: controller.signal, onError: (error, job) => errors.push({ error, job }), ...options });
  const stop = () => (controller.abort(), ended);
  t.after(stop);
  return { errors, stop };
}

/** Collects the batches that Node's client sends as plain requests until the test ends. Each is the keys of its operations. */
export function plainBatches(t) {
  const [batches, { end }] = [[], ClientRequest.prototype];
  t.mock.method(ClientRequest.prototype, "end", function (body) {
    if (this.path === "/v1/batch") batches.push(JSON.parse(body).operations.map(({ key }) => key));
    return end.call(this, body);
  });
  return batches;
}

/** Resolves to the output once the program has ended by itself. */
export async function outputOf(program) {
  const source = `import { Client } from "${entryPoint}"; ${program}`;
  return (await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", source], { timeout: 60_000 })).stdout;
}
