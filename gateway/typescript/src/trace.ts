// What the hook and the tracing channel learn of a call.
import { ConditionFailed, type DistriKVError } from "./errors.js";

export type CallName = "get" | "put" | "delete" | "increment" | "touch" | "batch" | "atomic_batch" | "scan" | "count" | "delete_all" | "wait"
  | "lock" | "unlock" | "lease" | "queue_add" | "queue_take" | "queue_finish" | "queue";

/** It has no value, token or receipt. At the tracing channel's `start`, only `operation` and `key` are known. */
export interface CallInfo {
  readonly operation: CallName;
  /** The key, a batch's first key, the prefix or the queue's name. Empty if there is none. */
  readonly key: string;
  /** Including retries, and waits inside the client. */
  durationMs: number;
  /** 1 without a retry, and 0 if nothing was sent. */
  attempts: number;
  /** Of the last attempt. */
  node: string;
  /** What the caller gets. Of a batch that is not atomic, the error that has failed all its operations. */
  error: unknown;
  /** The node and the failure that have caused the last retry. Empty without one. */
  retryCause: string;
}

/** For the errors whose message names their node: what has happened there. */
const reasons = new WeakMap<Error, string>();

export function withReason<E extends Error>(error: E, reason: string): E {
  reasons.set(error, reason);
  return error;
}

/** Counts the attempts of a call. One that needs several requests, such as a lock, counts only its first one and the retries. */
export class Trace {
  attempts = 0;
  node = "";
  retryCause = "";
  /** A failure that the call returns instead of throwing it. */
  returnedError: unknown;
  /** Of the latest attempt. */
  #failure: string | undefined;

  noteAttempt(node: string): void {
    if (this.attempts === 0 || this.#failure !== undefined) this.attempts++;
    this.node = node;
    this.retryCause = this.#failure ?? this.retryCause;
    this.#failure = undefined;
  }

  /** Only for a failure that may lead to a retry. */
  noteFailure(node: string, error: Error): void {
    this.#failure = `${node}: ${reasons.get(error) ?? error.message}`;
  }

  /** Of a batch that is not atomic. A failed condition is an answer, and no failure of the call. */
  noteOutcomes(outcomes: readonly { ok: boolean; error?: DistriKVError }[]): void {
    if (outcomes.every(({ ok, error }) => !ok && !(error instanceof ConditionFailed))) this.returnedError = outcomes[0]?.error;
  }

  /** Takes the attempts of a request that several calls have shared. */
  adopt({ attempts, node, retryCause }: Trace): void {
    Object.assign(this, { attempts, node, retryCause });
  }
}
