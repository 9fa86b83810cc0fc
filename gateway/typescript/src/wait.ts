// Waiting for a key or a prefix to change.
import { executeOne } from "./batch.js";
import { type Bytes, checkedBytes, headerText, keyPath } from "./bytes.js";
import { type Abortable, Call } from "./call.js";
import { Entry, type EntryJson, type Listing, listingOf } from "./entry.js";
import { Unavailable } from "./errors.js";
import type { Nodes, Reply } from "./nodes.js";
import { op } from "./operations.js";
import { KEY_POLL_MS, survivesPath } from "./path_check.js";
import { checkedMs, sleep, Stopwatch } from "./time.js";
import type { Trace } from "./trace.js";
import { toEtag, type Version } from "./versions.js";

export interface WaitOptions extends Abortable {
  /** How long to wait. Default: Infinity. */
  timeoutMs?: number | undefined;
  /** @internal */
  trace?: Trace | undefined;
}

/** Of one request. Proxies often give up after a minute, and fetch does after five. */
export const LONGEST_WAIT_MS = 30_000;
/** A frozen node is noticed only when its answer is due. So requests are short, unless the client would then send over 100 a second. */
const SHORTEST_WAIT_MS = 3000;
const MS_PER_OPEN_WAIT = 10;

/** The interval of a wait's requests. */
export function stretched(nodes: Nodes, shortestMs: number): number {
  return Math.min(LONGEST_WAIT_MS, shortestMs + MS_PER_OPEN_WAIT * nodes.openWaits);
}

/** Divides a wait among requests: yields how long each may wait, at least once. */
export function* slices(nodes: Nodes, options: WaitOptions, leastMs = 0): Generator<number, void> {
  const timeoutMs = checkedMs("timeoutMs", options.timeoutMs ?? Infinity, 0);
  const started = new Stopwatch();
  nodes.openWaits++;
  try {
    do yield Math.max(0, Math.min(Math.max(leastMs, stretched(nodes, SHORTEST_WAIT_MS)), Math.ceil(timeoutMs - started.elapsedMs)));
    while (started.elapsedMs < timeoutMs);
  } finally {
    nodes.openWaits--;
  }
}

/** Repeats `ask` until its reply ends the wait, also through outages. Undefined at the timeout. */
export async function waitFor<T>(nodes: Nodes, options: WaitOptions, ask: (ms: number) => Promise<T>,
  endsWait: (reply: T) => boolean): Promise<T | undefined> {
  let outage: Unavailable | undefined;
  for (const ms of slices(nodes, options)) {
    if (outage && !nodes.waitsOn(outage)) break;
    try {
      // A node that holds a request is as silent as a wrong address, so the first one must be answered at once.
      const reply = await ask(nodes.hasAnswer ? ms : 0);
      if (endsWait(reply)) return reply;
      outage = undefined;
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!(error instanceof Unavailable)) throw error;
      outage = error;
    }
  }
  if (outage) throw outage;
  return undefined;
}

export function waitPath(key: Bytes): string {
  const path = keyPath(checkedBytes("key", key));
  if (path === undefined) throw new TypeError('the keys "." and ".." cannot be waited for, because fetch removes them from a URL');
  return path;
}

function unless(version: Version | undefined): Record<string, string> {
  return version === undefined ? {} : { "If-None-Match": toEtag(version) };
}

export function isMissing(reply: Reply): boolean {
  return reply.response.status === 404 && reply.json().error?.code === "not_found";
}

/** A reply's header cannot tell this content type from none. */
export const UNTYPED = "application/octet-stream";

export function contentTypeOf(reply: Reply): string | undefined {
  const type = reply.header("Content-Type");
  return type === undefined || type === UNTYPED ? undefined : headerText(type);
}

function entryOf(key: Bytes, reply: Reply): Entry {
  const [etag, ttl, lease] = ["ETag", "X-TTL-Ms", "X-Lease"].map((name) => reply.header(name));
  const json = { etag, ttl_ms: ttl === undefined ? ttl : Number(ttl), content_type: contentTypeOf(reply), lease };
  return new Entry(json, key, reply.body);
}

export async function wait(nodes: Nodes, key: Bytes, version: Version | undefined, options: WaitOptions): Promise<Entry | undefined> {
  const { signal, trace } = options;
  const request = { method: "GET", path: waitPath(key), headers: unless(version) } as const;
  const read = (): Promise<Entry | undefined> => executeOne(nodes, op.get(key), { signal, trace, isUrgent: true });
  /** Undefined while the key is unchanged. */
  const ask = async (ms: number): Promise<{ entry: Entry | undefined } | undefined> => {
    if (await survivesPath(nodes, key, { signal, trace })) {
      const reply = await new Call(nodes, "harmless", { signal, trace }, { ms })
        .run(request, (one) => (isMissing(one) ? one : one.expect(200, 304)));
      if (reply.response.status === 200) return { entry: entryOf(key, reply) };
      return version !== undefined && isMissing(reply) ? { entry: undefined } : undefined;
    }
    const entry = await read();
    if (entry?.version !== version) return { entry };
    await sleep(Math.min(ms, KEY_POLL_MS), signal);
    return undefined;
  };
  const change = await waitFor(nodes, options, ask, Boolean);
  if (change) return change.entry;
  return version === undefined ? undefined : read(); // a 304 has no value
}

export async function waitPrefix(nodes: Nodes, prefix: Bytes, etag: Version | undefined, options: WaitOptions): Promise<Listing> {
  const { signal, trace } = options;
  /** `slice` lets the node end a request without reading the prefix. */
  const ask = (ms: number, known: Version | undefined, slice: boolean): Promise<Reply> => {
    const request = { method: "GET", path: "/v1/kv", query: { prefix, slice }, headers: unless(known) } as const;
    return new Call(nodes, "harmless", { signal, trace }, { ms }).run(request, (one) => one.expect(200, 204, 304));
  };
  const listingIn = (reply: Reply): Listing => listingOf((reply.json() as { items?: EntryJson[] }).items ?? [], reply.header("ETag"));
  const changed = await waitFor(nodes, options, (ms) => ask(ms, etag ?? "0-0", true), (one) => one.response.status === 200);
  return listingIn(changed ?? await ask(0, undefined, false)); // only a 200 has the records
}
