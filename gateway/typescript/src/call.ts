// One call: its attempts, its timeout, and whether its write may have happened.
import { Attempts } from "./attempts.js";
import type { Query } from "./bytes.js";
import { ConditionFailed, DistriKVError, InternalError, isTransient, LeaseEnded, NotACounter, Unavailable, UnknownOutcome } from "./errors.js";
import { checkedTimeout, type HttpRequest, type Nodes, type Reply } from "./nodes.js";
import { Backoff, durationText, Stopwatch } from "./time.js";
import type { Session } from "./versions.js";

export interface Abortable {
  /** The call rejects with the signal's reason. An aborted write has an unknown outcome. */
  signal?: AbortSignal | undefined;
}

export interface CallOptions extends Abortable {
  /** Overrides the client's. */
  timeoutMs?: number | undefined;
  session?: Session | undefined;
}

export interface ReadOptions extends CallOptions {
  /** Allows a stale read from any replica. */
  fromReplica?: boolean | undefined;
}

export interface WriteOptions extends CallOptions {
  /** Makes the write idempotent across calls and processes. By default each call has a random key. */
  idempotencyKey?: string | undefined;
}

/** "harmless" requests can be repeated, and their failure needs no care. "unsafe" ones must not arrive twice. */
export type Effect = "harmless" | "idempotent" | "unsafe";

/**
 * 128 bits. crypto.randomUUID() is missing in pages without HTTPS, and `crypto` in Node 18.
 * The prefix tells the node that a retry keeps the order of its operations, which saves a commit.
 */
export function randomKey(): string {
  const words = new Uint32Array(4);
  // An application may have seeded Math.random(), with the same seed in each of its processes. The clocks tell those apart.
  const random = typeof crypto === "undefined" ? [...words.map(() => Math.random() * 2 ** 32), performance.timeOrigin, performance.now()]
    : crypto.getRandomValues(words);
  return `fixed-order:${random.join('-')}`;
}

/** An idempotent write that fails in one of these ways has not happened in an earlier attempt either. */
export function isOutcome(error: DistriKVError): boolean {
  return error instanceof ConditionFailed || error instanceof NotACounter || error instanceof LeaseEnded;
}

/** The error to report for a write that may have happened. */
export function inDoubt(error: DistriKVError): DistriKVError {
  if (isOutcome(error) || error instanceof UnknownOutcome || error instanceof InternalError) return error;
  return new UnknownOutcome(`an earlier attempt may have succeeded; the last one failed: ${error.message}`, { cause: error });
}

/** The error to report for a request that wrote nothing. */
export function withoutEffect(error: DistriKVError): DistriKVError {
  return error instanceof UnknownOutcome ? new Unavailable(error.message, { cause: error.cause }) : error;
}

/** Lets the node hold a request for `ms`. The call's timeout starts afterwards. */
export interface Wait {
  ms: number;
  /** Of a put: how long earlier calls have waited, which is its position in the queue. */
  waitedMs?: number;
}

/** The parameters of an attempt that starts `elapsedMs` into the call. */
function waitQuery({ ms, waitedMs }: Wait, elapsedMs: number): Query {
  const passedMs = Math.min(ms, Math.floor(elapsedMs));
  if (waitedMs === undefined) return { wait: durationText(ms - passedMs) };
  return { wait: durationText(waitedMs + ms), waited: waitedMs + passedMs > 0 && durationText(waitedMs + passedMs) };
}

export class Call {
  /** Whether an attempt has ended with an unknown outcome. */
  isInDoubt = false;
  readonly #open = new Attempts();

  constructor(private readonly nodes: Nodes, private readonly effect: Effect, private readonly options: CallOptions,
    private readonly wait?: Wait) {}

  /**
   * Returns what `read` makes of a reply. Tries the next node if there is none, or if `read` throws a transient error.
   * No retry starts after `retryMs`.
   */
  async run<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs = Infinity): Promise<T> {
    const timeoutMs = checkedTimeout(this.options.timeoutMs ?? this.nodes.timeoutMs);
    const attempts = (started: Stopwatch): Promise<T> => this.#attempts(request, read, retryMs, timeoutMs, started);
    // Waits and watches would keep their turns for long, and a renewal that waited for one would come too late.
    const skipsQueue = this.wait !== undefined || request.isStream === true || request.path.startsWith("/v1/leases/");
    try {
      return await (skipsQueue ? attempts(new Stopwatch()) : this.nodes.turns.run(timeoutMs, this.options.signal, attempts));
    } finally {
      this.#open.close();
    }
  }

  /** Makes a single attempt, for a caller that already has a turn. */
  once(request: HttpRequest, patienceMs: number): Promise<Reply> {
    return this.#send(request, patienceMs, 0).finally(() => { this.#open.close(); });
  }

  async #attempts<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs: number, timeoutMs: number, started: Stopwatch): Promise<T> {
    const { signal } = this.options;
    const leftMs = (): number => (this.wait?.ms ?? 0) + timeoutMs - started.elapsedMs;
    const backoff = new Backoff();
    // A silent node must not use up the timeout, yet a slow node must get a longer attempt.
    let patienceMs = this.effect === "unsafe" ? timeoutMs : timeoutMs / 4;
    for (;;) {
      signal?.throwIfAborted();
      const attempt = new Stopwatch();
      try {
        return read(await this.#send(request, Math.min(patienceMs, leftMs()), started.elapsedMs));
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof DistriKVError)) throw error;
        this.isInDoubt ||= error instanceof UnknownOutcome || error instanceof InternalError;
        if (!isTransient(error) || (this.isInDoubt && this.effect === "unsafe")) throw this.#final(error);
        if (attempt.elapsedMs >= 0.9 * patienceMs) patienceMs = Math.min(2 * patienceMs, timeoutMs);
        await backoff.pause(signal);
        // An attempt that has no time for its reply would only turn a refusal into an unknown outcome.
        if (leftMs() < timeoutMs / 10 || started.elapsedMs >= retryMs) throw this.#final(error);
      }
    }
  }

  async #send(request: HttpRequest, patienceMs: number, elapsedMs: number): Promise<Reply> {
    const { session, signal } = this.options;
    const waitMs = Math.max(0, (this.wait?.ms ?? 0) - elapsedMs);
    if (this.wait) request = { ...request, query: { ...request.query, ...waitQuery(this.wait, elapsedMs) } };
    if (session) request = { ...request, headers: { ...request.headers, "X-Session": session.toString() } };
    const reply = await this.nodes.exchange(request, this.#open, patienceMs, waitMs, signal);
    session?.merge(reply.header("X-Session") ?? "new");
    return reply;
  }

  #final(error: DistriKVError): DistriKVError {
    return this.isInDoubt && this.effect !== "harmless" ? inDoubt(error) : withoutEffect(error);
  }
}
