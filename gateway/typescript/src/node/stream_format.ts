// The stream's messages, with the operations of messages/README.md. Results take the form that they have in POST /v1/batch.
// A batch that is invalid, or may be, is left to a plain request, so its error does not depend on the way that it took.
import { Buffer } from "node:buffer";
import { Packr } from "msgpackr/pack";
import { Unpackr } from "msgpackr/unpack";
import type { Bytes } from "../bytes.js";
import type { EntryJson } from "../entry.js";
import type { Fields, Operation, ResultJson } from "../operations.js";
import { type Batch, NotCarried, type StreamAnswer, type StreamCall } from "../streams.js";

export const MOST_MESSAGE_BYTES = 64 << 10;
const MOST_CALL_BYTES = 16 << 10;
/** More than the numbers and headers of an operation or a call take. It also keeps a call within 256 operations, with those for types. */
const FIXED_BYTES = 128;
export const CANCEL_BYTES = 10;
export const CLOSE_CODES = { normal: 1000, leaving: 1001, tokenEnded: 1008 };
/** Tells a node's close frame from a proxy's. Caddy sends 1001 at each reload, although calls are running. */
export const NODE_CLOSE_REASON = "answered";
/** Over HTTP, a longer one may be taken for a timestamp. */
const LONGEST_TTL_MS = 50 * 365 * 86_400_000;
const [LEAST_COUNT, MOST_COUNT] = [-(2n ** 63n), 2n ** 63n - 1n];

const CODES = { get: 1, put: 2, delete: 3, increment: 4, touch: 5, check: 6 };
const ACKS = ["committed", "local"];
const TYPE_KEY = Buffer.from("\xff\xffdkv\xfftype", "latin1");
const [NO_CONDITION, EXISTS, MISSING] = [[0], [2], [3]];
const [FOREVER, KEEP] = [[0], [1]];

const [OK, NOT_FOUND, BAD_REQUEST, TOO_LARGE, ABORTED, FORBIDDEN, REPEAT] = [0, 1, 3, 4, 16, 19, 21];
/** By code: its name and its HTTP status. */
const ERRORS: Record<number, [string, number] | undefined> = {
  1: ["not_found", 404], 3: ["bad_request", 400], 4: ["too_large", 413], 5: ["wrong_version", 400], 6: ["overloaded", 429],
  7: ["unavailable", 503], 8: ["unknown_outcome", 504], 9: ["disk_full", 507], 10: ["io_error", 500], 11: ["corrupt", 500],
  14: ["condition_failed", 412], 15: ["not_a_counter", 409], 16: ["aborted", 409], 17: ["reused", 422], 18: ["unauthenticated", 401],
  19: ["forbidden", 403], 20: ["lease_ended", 410], 21: ["repeat", 503],
};
/** The operation has not run, for a reason that is not the caller's. */
const REFUSALS = [6, 7, 9, 10, 11];

const packr = new Packr({ useRecords: false });
const unpackr = new Unpackr({ useRecords: false });

type Integer = number | bigint;
type Text = string | Buffer;
type Success = [code: 0, epoch: Integer, seq: Integer, created: boolean, value: Text, ttlMs?: Integer];
type Failure = [code: number, message: Text, epoch?: Integer, seq?: Integer];
type Item = [key: Text, epoch: Integer, seq: Integer, value: Text, ttlMs?: Integer, type?: Text];
type SessionState = [topologyVersion: Integer, positions: Integer[][]];
export type Header = [timeMs: Integer, topologyVersion: Integer];
export type Reply = [version: 1, type: number, id: Integer, body: Failure | (Success | Failure)[], session?: SessionState];

/** Thrown while a batch is encoded. It is created once, because nobody reads its stack. */
const UNUSUAL = new NotCarried("the batch needs a plain request");

function unusual(): never {
  throw UNUSUAL;
}

/** msgpackr would write a large number as a float. */
const integer = (value: number): Integer => (value < 2 ** 31 ? value : BigInt(value));

function integerIn(digits: string): Integer {
  if (digits.length < 10) return Number(digits);
  return BigInt(digits) < 2n ** 64n ? BigInt(digits) : unusual();
}

function signed(count: bigint): [boolean, bigint] {
  return count < LEAST_COUNT || count > MOST_COUNT ? unusual() : [count < 0n, count < 0n ? -count : count];
}

function conditionOf({ if_match: etag, if_none_match: none, if_value: value }: Fields): unknown {
  if (value !== undefined) return [4, value];
  if (none !== undefined) return none === "*" ? MISSING : unusual();
  if (etag === undefined || etag === "*") return etag ? EXISTS : NO_CONDITION;
  const [, epoch = "", seq = ""] = /^"(\d+)-(\d+)"$/.exec(etag) ?? unusual();
  return [1, integerIn(epoch), integerIn(seq)];
}

function isLeaseId(text: string): boolean {
  const [, slot, ttlMs] = /^(0|[1-9]\d*)(?:-(?:0|[1-9]\d{0,19})){2}-([1-9]\d*)$/.exec(text) ?? [];
  return Number(slot) < 16384 && Number(ttlMs) >= 2000 && Number(ttlMs) <= 86_400_000;
}

function ttlOf({ ttl, lease }: Fields): unknown {
  if (lease !== undefined) return ttl === undefined && isLeaseId(lease) ? [3, lease, 0] : unusual();
  if (ttl === undefined || ttl === "forever") return FOREVER;
  if (ttl === "keep") return KEEP;
  return parseFloat(ttl) <= LONGEST_TTL_MS ? [2, integer(parseFloat(ttl))] : unusual();
}

function operationOf(fields: Fields, atomic: boolean): unknown[] {
  const { op, key, prefix, by = 1n, min = LEAST_COUNT, max = MOST_COUNT } = fields;
  const code = CODES[op];
  // A reserved key could be taken for that of a content type.
  if ((typeof key === "object" && key[0] === 0xff) || (prefix !== undefined && !atomic)) unusual();
  // A prefix must be bin.
  if (prefix !== undefined) return op === "get" ? [code, Buffer.from(prefix), true] : [code, Buffer.from(prefix), conditionOf(fields), true];
  if (op === "get") return [code, key];
  const condition = conditionOf(fields);
  if (op === "delete" || op === "check") return [code, key, condition];
  const ttl = ttlOf(fields);
  if (op === "touch") return [code, key, ttl, condition];
  if (op === "increment") return [code, key, ...signed(by), condition, ttl, [...signed(min), ...signed(max)]];
  return condition === NO_CONDITION && ttl === FOREVER ? [code, key, fields.value, true] : [code, key, fields.value, true, condition, ttl];
}

/** Whether a second operation carries its content type. */
function hasType({ fields, needsOnlyValue }: Operation): boolean {
  return fields.op === "get" ? fields.prefix === undefined && !needsOnlyValue : fields.op === "put" && Boolean(fields.content_type);
}

function bytesOf(data: unknown): number {
  if (data === undefined) return 0;
  return typeof data === "string" ? Buffer.byteLength(data) : data instanceof Uint8Array ? data.length : Infinity;
}

export function callOf(batch: Batch): StreamCall | undefined {
  const { operations, atomic, kind, fromReplica, ack, idempotencyKey: name, session } = batch;
  // HTTP turns a number into text, and drops the spaces around a key. The node drops its quotes.
  if (name !== undefined && (typeof name !== "string" || name.length > 255 || !/^[^ "](.*[^ ])?$/.test(name))) return undefined;
  let bytes = FIXED_BYTES + (name?.length ?? 0) + (session?.toString().length ?? 0);
  for (const { fields } of operations) {
    bytes += FIXED_BYTES + bytesOf(fields.key ?? fields.prefix) + bytesOf(fields.value) + bytesOf(fields.if_value) + bytesOf(fields.content_type);
    if (bytes > MOST_CALL_BYTES || (kind === "write" && fields.op === "get") || fields.content_type === "") return undefined;
  }
  try {
    const list: unknown[] = [];
    for (const operation of operations) {
      const { op, content_type: type } = operation.fields;
      list.push(operationOf(operation.fields, atomic));
      if (hasType(operation)) list.push(op === "get" ? [CODES.get, TYPE_KEY] : [CODES.put, TYPE_KEY, type]);
    }
    return { batch, body: [Number(fromReplica), ack === undefined ? 0 : ACKS.indexOf(ack), list, atomic], bytes };
  } catch (error) {
    if (error === UNUSUAL) return undefined;
    throw error;
  }
}

function sessionOf(token: string): SessionState {
  const positions = [...token.matchAll(/(\d+):(\d+)-(\d+)/g)].map((match) => match.slice(1).map(integerIn));
  return [token === "new" ? 0 : integerIn(token.slice(0, token.indexOf(";"))), positions];
}

/** For packed(). Throws NotCarried for an invalid session. */
export function callValue(id: number, deadlineMs: number, { batch: { idempotencyKey = "", session }, body }: StreamCall): unknown {
  const request = [1, 1, integer(id), 0, 0, body];
  if (session) request.push(sessionOf(session.toString()));
  return [integer(Math.ceil(deadlineMs)), idempotencyKey, request];
}

export const cancelValue = (id: number): unknown => [integer(id)];

/** The values one after another. Packing them as one array, whose header is then dropped, is faster. REQUIRES: fewer than 2^16. */
export function packed(values: unknown[]): Uint8Array {
  return packr.pack(values).subarray(values.length < 16 ? 1 : 3);
}

export function unpacked(message: Uint8Array): [Header, ...Reply[]] {
  return unpackr.unpackMultiple(message) as [Header, ...Reply[]];
}

export const idOf = (reply: Reply): number => Number(reply[2]);

/** Text if it is certain to be UTF-8. Otherwise a copy that shares no memory with other data. */
function dataOf(data: Text): Bytes {
  const text = data.toString();
  return typeof data === "string" || !text.includes("\ufffd") ? text : new Uint8Array(data);
}

const versionOf = (epoch: Integer, seq: Integer): string => `${String(epoch)}-${String(seq)}`;
const etagOf = (epoch: Integer, seq: Integer): string => `"${versionOf(epoch, seq)}"`;
const ttlIn = (ms: Integer | undefined): number | undefined => (ms ? Number(ms) : undefined);
const typeIn = (type: Text | undefined): string | undefined => (type?.length ? type.toString() : undefined);

function itemOf([key, epoch, seq, value, ttlMs, type]: Item): EntryJson {
  return { key: dataOf(key), version: versionOf(epoch, seq), value: dataOf(value), ttl_ms: ttlIn(ttlMs), content_type: typeIn(type) };
}

function failureOf([code, message, epoch = 0, seq = 0]: Failure, prefix?: Bytes): ResultJson {
  const [name, status] = ERRORS[code] ?? ["internal", 500];
  const etag = prefix === undefined && (epoch || seq) ? etagOf(epoch, seq) : undefined;
  return { status, etag, error: { code: name, message: message.toString() } };
}

function successOf({ fields, needsOnlyValue }: Operation, result: Success, ofType: Success | undefined): ResultJson {
  if (fields.prefix !== undefined) {
    const items = fields.op === "get" ? unpackr.unpack(result[4] as Buffer) as Item[] : [];
    return { status: 200, etag: etagOf(result[1], result[2]), items: items.map(itemOf) };
  }
  const version = needsOnlyValue ? "" : versionOf(result[1], result[2]);
  if (fields.op !== "get" && fields.op !== "increment") return { status: result[3] ? 201 : 200, version };
  // The type's result tells the lease: its slot plus one, and its version.
  const lease = ofType?.[5] ? [Number(ofType[5]) - 1, ofType[1], ofType[2], result[5]].join("-") : undefined;
  return { status: 200, version, value: dataOf(result[4]), ttl_ms: ttlIn(result[5]), content_type: typeIn(ofType?.[4]), lease };
}

/** An atomic batch has the status of its failure, and any other has one only if nothing has run. */
function statusOf(results: (Success | Failure)[], atomic: boolean): number {
  const failure = results.find(([code]) => code !== OK && code !== NOT_FOUND && code !== ABORTED) as Failure | undefined;
  return failure && (atomic || results.every(([code]) => REFUSALS.includes(code))) ? failureOf(failure).status : 200;
}

/** One forbidden operation refuses the whole batch. */
function forbidden(results: ResultJson[]): [status: number, json: object] {
  const operation = results.findIndex(({ error }) => error?.code === "forbidden");
  return [403, { error: { ...results[operation]?.error, operation } }];
}

/** A reply, as the response that a plain request would have had. */
export class Answer implements StreamAnswer {
  readonly status: number = 200;
  readonly json: object;
  readonly successes: ResultJson[] | undefined;
  readonly #session: SessionState | undefined;

  /** Throws NotCarried if the node asks for that, and any other error for a malformed reply. */
  constructor({ operations, atomic }: Batch, reply: Reply) {
    this.#session = reply[4];
    if (reply[1] === 0) {
      const failure = reply[3] as Failure;
      if ([BAD_REQUEST, TOO_LARGE, REPEAT].includes(failure[0])) throw new NotCarried("the stream has not carried the call");
      this.json = failureOf(failure);
      this.status = (this.json as ResultJson).status;
      return;
    }
    const all = reply[3] as (Success | Failure)[];
    const results = new Array<ResultJson>(operations.length);
    let at = 0;
    let hasFailure = false;
    for (let index = 0; index < operations.length; index++) {
      const operation = operations[index] as Operation;
      const result = all[at++] as Success | Failure;
      const ofType = hasType(operation) ? all[at++] : undefined;
      hasFailure ||= result[0] !== OK && result[0] !== NOT_FOUND;
      results[index] = result[0] === OK ? successOf(operation, result as Success, ofType as Success | undefined)
        : failureOf(result as Failure, operation.fields.prefix);
    }
    if (at !== all.length) throw new Error("the reply has the wrong number of results");
    this.json = { results };
    if (!hasFailure) this.successes = results;
    else if (all.some(([code]) => code === FORBIDDEN)) [this.status, this.json] = forbidden(results);
    else this.status = statusOf(all, atomic);
  }

  header(name: string): string | undefined {
    if (name !== "X-Session" || !this.#session) return undefined;
    const [version, positions] = this.#session;
    return `${String(version)};${positions.map(([shard, ...position]) => `${String(shard)}:${position.join("-")}`).join(",")}`;
  }

  takeRest(): Uint8Array[] {
    return [];
  }

  read(): Promise<undefined> {
    return Promise.resolve(undefined);
  }
}
