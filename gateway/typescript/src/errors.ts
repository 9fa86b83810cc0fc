// One class for each error that a caller can act on. A missing key is not an error.
import type { Version } from "./versions.js";

export class DistriKVError extends Error {
  override readonly name: string = this.constructor.name;
  /** As in the HTTP API. Unlike `name`, it survives a minifier. */
  readonly code: string = "internal";
  /** The index of the operation that failed a whole batch, if one did. */
  operation: number | undefined;
  /** Of the call or of that operation: the key, the prefix or the queue's name. Empty if it has none. */
  key: string | undefined;
}

/** The request is invalid, and will never succeed as it is. */
export class BadRequest extends DistriKVError { override readonly code = "bad_request"; }
/** A key, value or batch exceeds a limit. */
export class TooLarge extends DistriKVError { override readonly code = "too_large"; }
/** The cluster was still too busy at the timeout. Nothing was written. */
export class Overloaded extends DistriKVError { override readonly code = "overloaded"; }
/** No node could answer before the timeout. Nothing was written. */
export class Unavailable extends DistriKVError { override readonly code = "unavailable"; }
/** The write may have happened, or may still happen. */
export class UnknownOutcome extends DistriKVError { override readonly code = "unknown_outcome"; }
/** The shard is read-only until its disk has room. */
export class DiskFull extends DistriKVError { override readonly code = "disk_full"; }
/** A node's disk failed. */
export class IoError extends DistriKVError { override readonly code = "io_error"; }
/** Stored data failed its checksum. */
export class Corrupt extends DistriKVError { override readonly code = "corrupt"; }
/** A defect in a node. A write's outcome is unknown. */
export class InternalError extends DistriKVError { override readonly code = "internal"; }
/** The value or the sum is not a signed 64-bit integer. Nothing was written. */
export class NotACounter extends DistriKVError { override readonly code = "not_a_counter"; }
/** getJson() has read a value that is not JSON. */
export class InvalidJson extends DistriKVError { override readonly code = "invalid_json"; }
/** A transaction's reads kept changing until its timeout. Nothing was written. */
export class Conflict extends DistriKVError { override readonly code = "aborted"; }
/** Another write has used this idempotency key. Nothing was written. */
export class Reused extends DistriKVError { override readonly code = "reused"; }
/** The token is missing, wrong, expired or revoked. */
export class Unauthenticated extends DistriKVError { override readonly code = "unauthenticated"; }
/** The user lacks a grant, or the page's origin is not allowed. */
export class Forbidden extends DistriKVError { override readonly code = "forbidden"; }
/** The lease has expired or was revoked. Nothing was written. */
export class LeaseEnded extends DistriKVError { override readonly code = "lease_ended"; }
/** The body of withLock() has run to its end, but lost the lock meanwhile. Another holder may have worked beside it. */
export class LockLost extends DistriKVError { override readonly code = "lock_lost"; }
/** A job's handler has run for longer than `timeLimitMs`. */
export class TimeLimitExceeded extends DistriKVError { override readonly code = "time_limit_exceeded"; }
/** A handler has ignored its time limit, and still runs. Only the end of the process can stop it. */
export class HandlerStuck extends DistriKVError { override readonly code = "handler_stuck"; }

/** A handler throws it if no further try can succeed. The worker then sets the job aside at once. */
export class PermanentError extends Error {
  override readonly name: string = this.constructor.name;
}

/** A condition does not hold, or a sum is out of bounds. Nothing was written. */
export class ConditionFailed extends DistriKVError {
  override readonly code = "condition_failed";
  /** Of the current record; undefined if the key is missing. */
  version: Version | undefined;
}

/** Another holder kept the lock until the timeout. */
export class LockTimeout extends ConditionFailed {}
/** The job's receipt has ended: another worker has taken the job, or it was finished or given back. */
export class JobLost extends ConditionFailed {}
/** A worker holds the job, so it cannot be cancelled or started. */
export class JobHeld extends ConditionFailed {}

const BY_CODE: Record<string, typeof DistriKVError | undefined> = {
  overloaded: Overloaded, unavailable: Unavailable, unknown_outcome: UnknownOutcome, disk_full: DiskFull, io_error: IoError,
  corrupt: Corrupt, internal: InternalError, not_a_counter: NotACounter, reused: Reused, condition_failed: ConditionFailed,
  lease_ended: LeaseEnded, job_held: JobHeld, job_dead: ConditionFailed,
};
const BY_STATUS: Record<number, typeof DistriKVError | undefined> = {
  401: Unauthenticated, 403: Forbidden, 408: Unavailable, 413: TooLarge, 414: TooLarge, 429: Overloaded,
};

export interface ErrorJson {
  code: string;
  message: string;
}

/** A 5xx without a known code comes from a proxy, which may have passed the request on. */
export function errorOf(status: number, json: ErrorJson, version?: Version): DistriKVError {
  const error = new (BY_CODE[json.code] ?? BY_STATUS[status] ?? (status >= 500 ? UnknownOutcome : BadRequest))(json.message);
  if (error instanceof ConditionFailed) error.version = version;
  return error;
}

const MOST_SHOWN_CHARACTERS = 100;

function quoted(key: string): string {
  const text = JSON.stringify(key.length > MOST_SHOWN_CHARACTERS ? `${key.slice(0, MOST_SHOWN_CHARACTERS).toWellFormed()}...` : key);
  return text.replace(/[\p{Cc}\u2028\u2029]/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** A copy whose text begins with the operation and the key, and whose stack leads to the caller. Other calls may share the original. */
export function namedError<E extends DistriKVError>(error: E, operation: string, key: string): E {
  const text = `${operation}${key && ` ${quoted(key)}`}: ${error.message}`;
  const copy = new (error.constructor as new (text: string, options?: ErrorOptions) => E)(text, "cause" in error ? { cause: error.cause } : {});
  Object.assign(copy, error, { key });
  return copy;
}

/** Whether another attempt may succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof Unavailable || error instanceof Overloaded || error instanceof UnknownOutcome;
}
