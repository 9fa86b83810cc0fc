// How a queue is stored, and what its names, jobs and receipts may be. Nodes and all clients share this format.
import { type Bytes, checkedBytes, fromBase64Url, toBytes } from "../bytes.js";
import { TooLarge } from "../errors.js";
import { randomDigits } from "../random.js";
import type { Sha256 } from "../sha256.js";
import { checkedMs } from "../time.js";
import type { Version } from "../versions.js";

const MOST_NAME_BYTES = 400;
const MOST_JOB_BYTES = 1 << 20;
/** 50 years, which is less than any timestamp of today. */
const LONGEST_DELAY_MS = 18_262 * 86_400_000;
const [SHORTEST_HOLD_MS, LONGEST_HOLD_MS] = [100, 86_400_000];
const [TIME_DIGITS, ID_DIGITS, HASH_DIGITS] = [16, 24, 32];
/** Of the record of a job's name. It outlasts the result of an idempotent write. */
export const NAME_RECORD_TTL_MS = 900_000;
/** The part of an error that X-Job-Error carries, before percent-encoding. */
export const MOST_ERROR_HEADER_BYTES = 1024;

/** The prefix of the queue's keys. Throws TypeError for an invalid name. */
export function baseOf(name: unknown): string {
  if (typeof name !== "string") throw new TypeError(`a queue's name must be a string, not ${typeof name}`);
  const { length } = toBytes(checkedBytes("queue's name", name));
  if (length === 0 || length > MOST_NAME_BYTES) {
    throw new TypeError(`a queue's name must have 1 to ${String(MOST_NAME_BYTES)} bytes, not ${String(length)}`);
  }
  if (/[{}]|[^ -~\x80-\uffff]|\/$/.test(name)) {
    throw new TypeError(`a queue's name must not have braces or control characters, or end with a slash: ${JSON.stringify(name)}`);
  }
  const last = name.lastIndexOf("/") + 1;
  return `${name.slice(0, last)}{${name.slice(last)}}.queue/`;
}

export function checkedJob(given: unknown): Bytes {
  const job = checkedBytes("job", given);
  const { length } = job.length > MOST_JOB_BYTES / 3 ? toBytes(job) : job; // a UTF-16 unit takes at most three bytes
  if (length > MOST_JOB_BYTES) throw new TooLarge(`a job may have at most 1 MiB, and this one has ${String(length)} bytes`);
  return job;
}

export function checkedDelay(given: unknown): number {
  const delayMs = checkedMs("delayMs", given, 0);
  if (delayMs <= LONGEST_DELAY_MS) return delayMs;
  throw new RangeError(`a delay of ${String(delayMs)} ms is longer than 50 years. Is it a timestamp? Give the time from now`);
}

export const checkedHold = (given: unknown): number => checkedMs("holdMs", given, SHORTEST_HOLD_MS, LONGEST_HOLD_MS);

let lastMicroseconds = 0;

/** A new job's key below the base. The times rise, also if the clock is set back. */
export function newJobKey(delayMs: number): string {
  lastMicroseconds = Math.max(1000 * Date.now(), lastMicroseconds + 1);
  const time = delayMs > 0 ? 1000 * (Date.now() + Math.ceil(delayMs)) + (lastMicroseconds % 1000) : lastMicroseconds;
  return `${delayMs > 0 ? "later" : "ready"}/${String(time).padStart(TIME_DIGITS, "0")}-${randomDigits(ID_DIGITS)}`;
}

export const isJobKey = (text: string): boolean => /^(ready|later)\/\d{16}-[\da-f]{24}$/.test(text);
export const idIn = (jobKey: string): string => jobKey.slice(-ID_DIGITS);

/** Where an idempotent write records the key of its job. `ordinal` counts the adds of its batch, from 0. */
export function nameRecordKey(sha256: Sha256, base: string, idempotencyKey: string, ordinal: number, job: Bytes): string {
  return `${base}ids/${sha256(toBytes(`${idempotencyKey}\0${String(ordinal)}\0`), toBytes(job)).slice(0, HASH_DIGITS)}`;
}

/** The keys that a finish deletes, and the version that `tries` must have. Throws TypeError for an invalid receipt. */
export function readReceipt(receipt: unknown): { tries: string; hold: string; job: string; version: Version } {
  const parts = typeof receipt === "string" && /^((?:[\w-]{4})*(?:[\w-]{2,3})?)\.([rl])\.(\d{16}-[\da-f]{24})\.(\d+-\d+)$/.exec(receipt);
  if (!parts) throw new TypeError(`expected a job or its receipt, not ${typeof receipt === "string" ? "another text" : String(receipt)}`);
  const [, queue = "", folder, name = "", version = ""] = parts;
  const base = baseOf(fromBase64Url(queue));
  return { tries: `${base}tries/${name}`, hold: `${base}holds/${name}`, job: `${base}${folder === "r" ? "ready" : "later"}/${name}`, version };
}
