// Scans, counts and range deletes: requests to /v1/kv that continue with a cursor. The timeout applies to each page.
import { type Bytes, checkedBytes, fromJsonField, type Query } from "./bytes.js";
import { Call, type CallOptions, type ReadOptions } from "./call.js";
import { Entry, type EntryJson, Group } from "./entry.js";
import { BadRequest } from "./errors.js";
import type { Nodes } from "./nodes.js";
import { checkedOptions } from "./options.js";

export interface Range {
  /** Inclusive. */
  start?: Bytes | undefined;
  /** Exclusive. */
  end?: Bytes | undefined;
}

export interface ScanOptions extends Range, ReadOptions {
  reverse?: boolean | undefined;
  keysOnly?: boolean | undefined;
  /** Records in one request: 1 to 1,000. Default: 100. */
  pageSize?: number | undefined;
}

export interface DeleteAllOptions extends Omit<CallOptions, "session"> {
  /** Inclusive. Unlike other options, a bound must not be undefined. */
  start?: Bytes;
  /** Exclusive. */
  end?: Bytes;
  /** Required to delete every key, for an empty `start` or `end`, and for an empty prefix unless both are given. */
  everything?: boolean | undefined;
  /** Also deletes the job queues in the range, as `everything` does. Otherwise a queue is spared, unless the range lies within it. */
  withQueues?: boolean | undefined;
  /** Gets the name of each queue that is spared. */
  onSparedQueue?: ((name: string) => void) | undefined;
}

interface Page {
  items?: EntryJson[];
  count?: number;
  deleted?: number;
  spared_queues?: string[];
  cursor?: string;
}

/** The lowest key. Without a cursor, a change to many keys answers only at its end, which may be after the timeout. */
export const FIRST_CURSOR = "00";

/** Only a scan reports each page as a call, because its caller runs between them. */
async function* pages(nodes: Nodes, field: keyof Page, prefix: Bytes, more: Query, options: Range & ReadOptions): AsyncGenerator<Page, void> {
  const query = { prefix: checkedBytes("prefix", prefix).length > 0 ? prefix : undefined, start: options.start, end: options.end,
    read: options.fromReplica ? "replica" : undefined, ...more };
  const [method, effect] = field === "deleted" ? (["DELETE", "idempotent"] as const) : (["GET", "harmless"] as const);
  let cursor = field === "deleted" ? FIRST_CURSOR : undefined;
  do {
    const request = { method, path: "/v1/kv", query: { ...query, cursor } };
    const ask = (given: CallOptions): Promise<Page> => new Call(nodes, effect, given).run(request, (reply) => {
      const json = reply.json() as Page;
      if (json[field] === undefined) throw reply.error();
      return json;
    });
    const page = await (field === "items" ? nodes.observer.run({ name: "scan", key: prefix }, options, ask) : ask(options));
    yield page;
    cursor = page.cursor;
  } while (cursor !== undefined);
}

export async function* scan(nodes: Nodes, prefix: Bytes, options: ScanOptions & { delimiter?: Bytes }): AsyncGenerator<Entry | Group, void> {
  checkedOptions("scan", options);
  const query = { reverse: options.reverse, keys_only: options.keysOnly, limit: options.pageSize, delimiter: options.delimiter };
  for await (const { items = [] } of pages(nodes, "items", prefix, query, options)) {
    for (const item of items) {
      options.signal?.throwIfAborted();
      const group = fromJsonField(item.prefix, item.prefix_b64);
      yield group === undefined ? new Entry(item) : new Group(group);
    }
  }
}

export async function count(nodes: Nodes, prefix: Bytes, options: Range & ReadOptions): Promise<number> {
  return nodes.observer.run({ name: "count", key: checkedBytes("prefix", prefix) }, options, async (traced) => {
    let sum = 0;
    for await (const page of pages(nodes, "count", prefix, { count: true }, traced)) sum += page.count ?? 0;
    return sum;
  });
}

export async function deleteAll(nodes: Nodes, prefix: Bytes, options: DeleteAllOptions): Promise<number> {
  // A bound that is undefined may come from a lookup that has found nothing, and would widen the delete.
  for (const bound of ["start", "end"] as const) if (bound in options) checkedBytes(`option ${bound}`, options[bound]);
  return nodes.observer.run({ name: "delete_all", key: checkedBytes("prefix", prefix) }, options, (traced) => deleteRange(nodes, prefix, traced));
}

async function deleteRange(nodes: Nodes, prefix: Bytes, options: DeleteAllOptions): Promise<number> {
  const { start, end } = options;
  const isBounded = prefix.length > 0 || (start !== undefined && end !== undefined);
  if ((!isBounded || start?.length === 0 || end?.length === 0) && !options.everything) {
    throw new BadRequest("an empty prefix, start or end does not limit the delete; give it a value, or confirm with { everything: true }");
  }
  // The range is checked, so `all` only adds the queues. Unlike `with_queues`, every node knows it.
  const all = options.withQueues ? true : options.everything;
  let sum = 0;
  for await (const page of pages(nodes, "deleted", prefix, { all, ack: nodes.ack }, options)) {
    sum += page.deleted ?? 0;
    for (const name of page.spared_queues ?? []) options.onSparedQueue?.(name);
  }
  return sum;
}
