// Operations and conditions: how each is written in a batch, and how its result is read.
import { type Bytes, checkedBytes, jsonField, toText } from "./bytes.js";
import { Entry, type EntryJson, type Listing, listingOf, valueOf, versionOf } from "./entry.js";
import type { ErrorJson } from "./errors.js";
import { baseOf, checkedDelay, checkedJob, readReceipt } from "./jobs/layout.js";
import { checkedOptions, type WriteName } from "./options.js";
import { checkedMs, durationText } from "./time.js";
import { toEtag, type Version } from "./versions.js";

/** Made by ifVersion(), ifValue(), ifExists() and ifMissing(). */
export type Condition = { if_match: string } | { if_none_match: "*" } | { if_value: Bytes };

export const ifVersion = (version: Version): Condition => ({ if_match: toEtag(version) });
export const ifValue = (value: Bytes): Condition => ({ if_value: checkedBytes("value", value) });
export const ifExists = (): Condition => ({ if_match: "*" });
export const ifMissing = (): Condition => ({ if_none_match: "*" });

export interface Conditional {
  condition?: Condition | undefined;
}

export interface TouchOptions extends Conditional {
  /** Infinity means no expiry. */
  ttlMs?: number | undefined;
  /** A lease or its id, in place of `ttlMs`. */
  lease?: { readonly id: string } | string | undefined;
}

export interface PutOptions extends Omit<TouchOptions, "ttlMs"> {
  /** "keep" preserves the key's expiry or lease. By default the key becomes permanent. */
  ttlMs?: number | "keep" | undefined;
  contentType?: string | undefined;
}

export interface IncrementOptions extends Conditional {
  /** A sum outside these bounds fails with ConditionFailed. */
  min?: number | bigint | undefined;
  max?: number | bigint | undefined;
  /** Applies only to a new counter. */
  ttlMs?: number | undefined;
}

export interface JobOptions {
  /** The job is due after this time. At most 50 years. */
  delayMs?: number | undefined;
  contentType?: string | undefined;
}

/** A job that was taken. */
export interface Receipted {
  readonly receipt: string;
  /** @internal Is told of a request that finishes the job, and returns its outcome. */
  follow?<T>(ending: Promise<T>): Promise<T>;
}

export interface PutResult {
  version: Version;
  created: boolean;
}

export interface IncrementResult {
  value: bigint;
  version: Version;
}

/** As the HTTP API names them. Bytes are not encoded yet. */
export interface Fields {
  op: "get" | "put" | "delete" | "increment" | "touch" | "check";
  key?: Bytes;
  prefix?: Bytes;
  value?: Bytes;
  by?: bigint;
  min?: bigint | undefined;
  max?: bigint | undefined;
  ttl?: string | undefined;
  lease?: string | undefined;
  content_type?: string | undefined;
  if_match?: string;
  if_none_match?: string;
  if_value?: Bytes;
}

export interface ResultJson extends EntryJson {
  status: number;
  error?: ErrorJson;
  items?: EntryJson[];
}

/** Made by the functions of `op`. T is the type of its result. */
export interface Operation<T = unknown> {
  readonly fields: Readonly<Fields>;
  /** Takes a success or a missing key. */
  readonly read: (json: ResultJson) => T;
  /** @internal Of a get that reads neither the content type nor the lease. */
  readonly needsOnlyValue?: boolean;
  /** @internal Of op.addJob(). Each call chooses the key, and jobs/batch.ts completes the operation. */
  readonly adds?: { base: string; delayMs: number };
  /** @internal Of op.finishJob(): the deletes that follow this one. */
  readonly finishes?: { job: Receipted; deletes: Operation[] };
}

function checkedInteger(name: string, given: unknown): bigint {
  if (typeof given === "bigint" || Number.isSafeInteger(given)) return BigInt(given as bigint | number);
  throw new TypeError(`${name} must be a bigint or a safe integer, not ${String(given)}`);
}

function checkedType(given: unknown): string | undefined {
  if (given === undefined || typeof given === "string") return given;
  throw new TypeError(`contentType must be a string, not ${given === null ? "null" : typeof given}`);
}

const CONDITIONS = ["if_match", "if_none_match", "if_value"];

function checkedCondition(given: unknown): Condition {
  if (given && Object.keys(given).length === 1 && CONDITIONS.some((name) => Object.hasOwn(given, name))) return given as Condition;
  throw new TypeError("a condition must come from ifVersion(), ifValue(), ifExists() or ifMissing()");
}

function write(name: WriteName, key: Bytes, options: PutOptions): Fields {
  const { condition, ttlMs, lease, contentType } = checkedOptions(name, options);
  const fields: Fields = {
    op: name,
    key: checkedBytes("key", key),
    ttl: ttlMs === undefined || ttlMs === "keep" ? ttlMs : ttlMs === Infinity ? "forever" : durationText(checkedMs("ttlMs", ttlMs, 1)),
    lease: typeof lease === "object" ? lease.id : lease,
    content_type: checkedType(contentType),
  };
  return condition === undefined ? fields : Object.assign(fields, checkedCondition(condition));
}

/** As op.addJob(), for the queue whose keys begin with `base`. */
export function jobAdd(base: string, job: Bytes, { delayMs = 0, contentType }: JobOptions): Operation<string> {
  const fields: Fields = { op: "put", value: checkedJob(job), content_type: checkedType(contentType) };
  return { fields, read: () => "", adds: { base, delayMs: checkedDelay(delayMs) } };
}

const isFound = (json: ResultJson): boolean => json.error === undefined;

function readValue(json: ResultJson): Bytes | undefined {
  if (!isFound(json)) return undefined;
  versionOf(json); // throws if the result is no record
  return valueOf(json);
}

/** As op.get(), for only the value. An Entry would cost more CPU time than the rest of a get on the stream. */
export function valueGet(key: Bytes): Operation<Bytes | undefined> {
  return { fields: { op: "get", key: checkedBytes("key", key) }, read: readValue, needsOnlyValue: true };
}

/** The operations of a batch. Their results are those of the client's methods. */
export const op = {
  get(key: Bytes): Operation<Entry | undefined> {
    const checked = checkedBytes("key", key);
    return { fields: { op: "get", key: checked }, read: (json) => (isFound(json) ? new Entry(json, checked) : undefined) };
  },

  put(key: Bytes, value: Bytes, options: PutOptions = {}): Operation<PutResult> {
    const fields = write("put", key, options);
    fields.value = checkedBytes("value", value);
    return { fields, read: (json) => ({ version: versionOf(json), created: json.status === 201 }) };
  },

  delete(key: Bytes, options: Conditional = {}): Operation<boolean> {
    return { fields: write("delete", key, options), read: isFound };
  },

  increment(key: Bytes, by: number | bigint = 1, options: IncrementOptions = {}): Operation<IncrementResult> {
    const fields = write("increment", key, options);
    fields.by = checkedInteger("the amount", by);
    if (options.min !== undefined) fields.min = checkedInteger("a bound", options.min);
    if (options.max !== undefined) fields.max = checkedInteger("a bound", options.max);
    return { fields, read: (json) => ({ value: BigInt(toText("value", json.value ?? "")), version: versionOf(json) }) };
  },

  touch(key: Bytes, options: TouchOptions): Operation<Version | undefined> {
    const fields = write("touch", key, options);
    if (fields.ttl === undefined && fields.lease === undefined) throw new TypeError("a touch needs ttlMs or lease");
    return { fields, read: (json) => (isFound(json) ? versionOf(json) : undefined) };
  },

  /** Tests the condition and writes nothing. Beside a write, it needs an atomic batch. */
  check(key: Bytes, condition: Condition): Operation<undefined> {
    return { fields: { op: "check", key: checkedBytes("key", key), ...checkedCondition(condition) }, read: () => undefined };
  },

  /** For an atomic batch, before its writes. At most 1,000 keys. */
  getPrefix(prefix: Bytes): Operation<Listing> {
    return { fields: { op: "get", prefix: checkedBytes("prefix", prefix) }, read: (json) => listingOf(json.items ?? [], json.etag) };
  },

  /** For an atomic batch, before its writes. Fails if the prefix's ETag has changed. */
  checkPrefix(prefix: Bytes, etag: Version): Operation<undefined> {
    return { fields: { op: "check", prefix: checkedBytes("prefix", prefix), ...ifVersion(etag) }, read: () => undefined };
  },

  /** Adds a job of up to 1 MiB to a queue, given as such or by its name. The result is the job's id. */
  addJob(queue: { readonly name: string } | string, job: Bytes, options: JobOptions = {}): Operation<string> {
    return jobAdd(baseOf(typeof queue === "object" ? queue.name : queue), job, checkedOptions("addJob", options));
  },

  /** For an atomic batch. Finishes a job, given as such or by its receipt. Fails with JobLost if the receipt has ended. */
  finishJob(given: Receipted | string): Operation<undefined> {
    const job = typeof given === "object" ? given : { receipt: given };
    const keys = readReceipt(job.receipt);
    const finishes = { job, deletes: [op.delete(keys.hold), op.delete(keys.job)] };
    return { fields: { op: "delete", key: keys.tries, ...ifVersion(keys.version) }, read: () => undefined, finishes };
  },
};

export function isWrite({ fields }: Pick<Operation, "fields">): boolean {
  return fields.op !== "get" && fields.op !== "check";
}

/** JSON.stringify() cannot write a bigint as a number. */
export function operationJson({ fields }: Operation): string {
  let members = "";
  for (const name of Object.keys(fields) as (keyof Fields)[]) {
    const value = fields[name];
    if (value !== undefined) members += (members && ",") + (typeof value === "bigint" ? `"${name}":${String(value)}` : jsonField(name, value));
  }
  return `{${members}}`;
}
