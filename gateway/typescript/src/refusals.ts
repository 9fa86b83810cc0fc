// When a repeated request, such as a lock's renewal, counts as refused.
import { BadRequest, type DistriKVError, Forbidden, LeaseEnded, Unauthenticated } from "./errors.js";
import { Stopwatch } from "./time.js";

/** A token that was rotated may be replaced within this time. */
const GRACE_MS = 1000;

/** Tells which failures of a repeated request are definite. A 400 or 401 is, once it has lasted. */
export class Refusals {
  #first: Stopwatch | undefined;

  /** Takes the outcome of each attempt: its error, or undefined. */
  isDefinite(error: unknown): error is DistriKVError {
    this.#first = error instanceof Unauthenticated || error instanceof BadRequest ? (this.#first ?? new Stopwatch()) : undefined;
    return error instanceof LeaseEnded || error instanceof Forbidden || (this.#first?.elapsedMs ?? 0) >= GRACE_MS;
  }
}
