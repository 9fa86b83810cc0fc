// Random names: the keys of idempotent writes, and the ids of jobs.
import { afterThisTask } from "./time.js";

/** A call of getRandomValues() costs a fifth of an add in a batch, so it serves the ids of many jobs. */
const DIGITS_PER_DRAW = 2048;
/** Each process that starts from a snapshot has the snapshot's digits, so old ones are not used. */
const DRAW_LIFE_MS = 20;
const KEY_DIGITS = 32;
/** A new array would cost more than the draw. */
const scratch = new Uint8Array(DIGITS_PER_DRAW / 2);

let unused = "";
let drawnAt = 0;
/** Of the keys of the current task. */
let keyPrefix: string | undefined;
let keyCount = 0;

function draw(count: number): string {
  return crypto.getRandomValues(scratch.subarray(0, count / 2)).toHex();
}

/** In lowercase hex. REQUIRES: at most DIGITS_PER_DRAW. */
export function randomDigits(count: number): string {
  const now = Date.now();
  if (unused.length < count || Math.abs(now - drawnAt) > DRAW_LIFE_MS) [unused, drawnAt] = [draw(DIGITS_PER_DRAW), now];
  const digits = unused.slice(0, count);
  unused = unused.slice(count);
  return digits;
}

/**
 * Each task has a new draw, because a repeated key would lose a write. Its keys differ in a count, which is much cheaper.
 * The prefix tells the node that a retry keeps the order of its operations, which saves a commit.
 */
export function randomKey(): string {
  if (keyPrefix === undefined) {
    [keyPrefix, keyCount] = [`fixed-order:${draw(KEY_DIGITS)}`, 0];
    afterThisTask(() => { keyPrefix = undefined; });
  }
  return keyCount++ === 0 ? keyPrefix : `${keyPrefix}-${String(keyCount)}`;
}
