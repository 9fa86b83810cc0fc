// One call: its attempts, its timeout, and whether its write may have happened.
import { Attempts } from "./attempts.js";
import type { Query } from "./bytes.js";
import { ConditionFailed, DistriKVError, InternalError, isTransient, LeaseEnded, NotACounter, TimeLimitExceeded, Unavailable,
  UnknownOutcome } from "./errors.js";
import type { HeadStart } from "./head_start.js";
import { checkedTimeout, type HttpRequest, LONGEST_TIMEOUT_MS, type Nodes, type Reply } from "./nodes.js";
import { Refusals } from "./refusals.js";
import { NotCarried } from "./streams.js";
import { Backoff, durationText, Stopwatch } from "./time.js";
import type { Trace } from "./trace.js";
import type { Route } from "./transport.js";
import type { Turn, Turns } from "./turns.js";
import type { Session } from "./versions.js";

export interface Abortable {
  /**
   * The call rejects with the signal's reason. An aborted write has an unknown outcome.
   * If the reason would deny that, as that of a lost lock or job does, a write that was sent rejects with UnknownOutcome instead.
   */
  signal?: AbortSignal | undefined;
}

export interface CallOptions extends Abortable {
  /** Overrides the client's. */
  timeoutMs?: number | undefined;
  session?: Session | undefined;
  /** @internal See HttpRequest. */
  isUrgent?: boolean | undefined;
  /** @internal Gets the error of each attempt that fails. */
  onFailure?: ((error: DistriKVError) => void) | undefined;
  /** @internal Only while the client's calls are observed. */
  trace?: Trace | undefined;
}

export interface ReadOptions extends CallOptions {
  /** Allows a stale read from any replica. */
  fromReplica?: boolean | undefined;
}

export interface WriteOptions extends CallOptions {
  /** Makes the write idempotent across calls and processes. Without one, or with null from Headers.get(), each call has a random key. */
  idempotencyKey?: string | null | undefined;
}

/** "harmless" requests can be repeated, and their failure needs no care. "unsafe" ones must not arrive twice. */
export type Effect = "harmless" | "idempotent" | "unsafe";

/** An idempotent write that fails in one of these ways has not happened in an earlier attempt either. */
export function isOutcome(error: DistriKVError): boolean {
  return error instanceof ConditionFailed || error instanceof NotACounter || error instanceof LeaseEnded;
}

/** The error to report for a write that may have happened. */
export function inDoubt(error: DistriKVError): DistriKVError {
  if (isOutcome(error) || error instanceof UnknownOutcome || error instanceof InternalError) return error;
  return new UnknownOutcome(`an earlier attempt may have succeeded; the last one failed: ${error.message}`, { cause: error });
}

/** Whether a caller would conclude from this reason for an abort that nothing was written. */
function deniesWrite(reason: unknown): reason is DistriKVError {
  return reason instanceof DistriKVError && !(reason instanceof TimeLimitExceeded || reason instanceof UnknownOutcome);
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

/** Beyond the time for which the node may hold a wait. Behind a load balancer, nothing else shows that this node is frozen. */
const FIRST_WAIT_PATIENCE_MS = 2000;

export class Call {
  /** Whether an attempt has ended with an unknown outcome. */
  isInDoubt = false;
  /** Whether the reply that ended it was a failure that a retry could have changed. */
  isRefused = false;
  readonly #open: Attempts;
  #turn: Turn | undefined;
  /** Until the call has taken it over. */
  #headStart: HeadStart | undefined;
  #mayHaveWritten = false;
  #refusedLogins: Refusals | undefined;

  constructor(private readonly nodes: Nodes, private readonly effect: Effect, private readonly options: CallOptions,
    private readonly wait?: Wait) {
    this.#open = new Attempts(options.trace);
  }

  /** Of the latest attempt. */
  get route(): Route | undefined {
    return this.#open.route;
  }

  /**
   * Returns what `read` makes of a reply. Tries the next node if there is none, or if `read` throws a transient error.
   * No retry starts after `retryMs`.
   */
  async run<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs = Infinity): Promise<T> {
    const { nodes, options } = this;
    const timeoutMs = checkedTimeout(options.timeoutMs ?? nodes.timeoutMs);
    if (!this.#headStart) nodes.background.countCall(1);
    try {
      // Waits and watches would keep their turns for long, and a renewal that waited for one would come too late.
      if (options.isUrgent) this.#open.way = "plain";
      else if (!this.wait && !request.isStream) await this.#takeTurn(request, timeoutMs, this.#headStart?.sent ?? new Stopwatch());
      const result = await this.#attempts(request, read, retryMs, timeoutMs);
      if (this.#turn) this.#turns.noteAnswer(this.#turn, this.isRefused);
      return result;
    } catch (error) {
      if (!this.#mayHaveWritten || error !== options.signal?.reason || !deniesWrite(error)) throw error;
      throw new UnknownOutcome(`the write was aborted, and may have succeeded: ${error.message}`, { cause: error });
    } finally {
      nodes.background.countCall(-1);
      void this.#end();
    }
  }

  /** Makes that the first attempt of run(), which must follow at once. */
  after(headStart: HeadStart | undefined): this {
    this.#headStart = headStart;
    return this;
  }

  get #turns(): Turns {
    return this.#open.way === "stream" ? this.nodes.streamTurns : this.nodes.turns;
  }

  async #takeTurn(request: HttpRequest, timeoutMs: number, started: Stopwatch): Promise<void> {
    const attempts = this.#open;
    if (this.#headStart ?? (attempts.way === "either" && request.streamCall && this.nodes.expectsStream)) attempts.way = "stream";
    const needs = request.needs ?? { kind: request.method === "GET" ? "read" : "write", operations: [] };
    this.#turn = { needs, attempts, started, taken: started, state: "none", refusals: 0 };
    if (this.#headStart) this.#turns.track(this.#turn);
    else await this.#turns.take(this.#turn, timeoutMs, this.options.signal);
  }

  /** The call goes on with plain requests, at the same node, and needs a turn for those. */
  async #leaveStream(request: HttpRequest, timeoutMs: number): Promise<void> {
    const [attempts, turn] = [this.#open, this.#open.way === "stream" ? this.#turn : undefined];
    if (turn) this.#turns.end(turn);
    attempts.way = "plain";
    attempts.asked.delete(attempts.node ?? "");
    try {
      if (turn) await this.#takeTurn(request, timeoutMs, turn.started);
    } catch (error) {
      throw error instanceof DistriKVError && !this.options.signal?.aborted ? this.#final(error) : error;
    }
  }

  /** A write is closed, or it could overwrite a later one. A read may linger, and then keeps its turn. */
  async #end(): Promise<void> {
    const turns = this.#turns;
    const overdue = this.#open.takeOverdue();
    const last = overdue.at(-1);
    const isFlood = this.#turn && last && !last.isUnsent && !last.isShared && turns.countAbandoned();
    const lingering = isFlood && this.#turn?.needs.kind !== "write" && overdue.pop();
    for (const transfer of overdue) transfer.abort();
    if (lingering) await this.nodes.background.linger(lingering);
    if (this.#turn) turns.end(this.#turn, isFlood && !lingering);
  }

  async #attempts<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs: number, timeoutMs: number): Promise<T> {
    const { signal, session } = this.options;
    const { login } = this.nodes;
    const began = this.#turn?.taken ?? new Stopwatch();
    const waitMs = this.wait?.ms ?? 0;
    const leftMs = (): number => waitMs + Math.min(timeoutMs - (this.#turn?.started ?? began).elapsedMs, LONGEST_TIMEOUT_MS - began.elapsedMs);
    // An attempt that has no time for its reply would only turn a refusal into an unknown outcome.
    const hasTime = (): boolean => leftMs() >= timeoutMs / 10 && began.elapsedMs < retryMs;
    const backoff = new Backoff();
    // A silent node must not use up the timeout, yet a slow node must get a longer attempt.
    let patienceMs = this.effect === "unsafe" || request.isSearch ? timeoutMs
      : Math.min(timeoutMs / 4, waitMs > 0 ? FIRST_WAIT_PATIENCE_MS : Infinity);
    for (let attempt = began; ; attempt = new Stopwatch()) {
      try {
        const reply = await this.#send(request, patienceMs, leftMs(), this.wait ? began.elapsedMs : 0);
        if (login && reply.response.status === 401) throw login.refusedBy(reply.attempt.node);
        session?.merge(reply.header("X-Session") ?? "new");
        const result = read(reply);
        // A node that is cut off from the cluster answers probes, so only another node's success shows its fault.
        for (const node of this.#open.silent) if (node !== this.#open.node) this.nodes.avoid(node);
        return result;
      } catch (error) {
        if (error instanceof NotCarried) {
          await this.#leaveStream(request, timeoutMs);
          if (hasTime()) continue;
          throw this.#final(new Unavailable(`the call was not sent in time: ${error.message}`));
        }
        const [turns, turn, { node }] = [this.#turns, this.#turn, this.#open];
        const makesWay = turn && node && (isTransient(error) || signal?.aborted) && turns.noteFailure(turn, attempt, this.nodes.isDown(node));
        signal?.throwIfAborted();
        if (!(error instanceof DistriKVError)) throw error;
        this.options.onFailure?.(withoutEffect(error));
        this.isInDoubt ||= error instanceof UnknownOutcome || error instanceof InternalError;
        // Idempotency keys belong to a user, and the file's next token may be another's.
        if (this.isInDoubt && this.effect !== "harmless" && login) this.#open.keptToken ??= this.#open.route?.token;
        const mayRetry = isTransient(error) || login?.logsInAgain(error, (this.#refusedLogins ??= new Refusals()));
        if (mayRetry && node) this.options.trace?.noteFailure(node, error);
        if (!mayRetry || retryMs === 0 || (this.isInDoubt && this.effect === "unsafe")) throw this.#final(error);
        if (attempt.elapsedMs >= 0.9 * patienceMs) patienceMs = Math.min(2 * patienceMs, timeoutMs);
        const hasTurn = !makesWay || await turns.joinRetries(turn, timeoutMs, signal);
        await backoff.pause(signal);
        if (!hasTurn || !hasTime()) throw this.#final(error);
      }
    }
  }

  #send(request: HttpRequest, patienceMs: number, leftMs: number, elapsedMs: number): Promise<Reply> {
    const { session, signal, isUrgent } = this.options;
    const first = this.#headStart;
    this.#headStart = undefined;
    if (!first) signal?.throwIfAborted();
    this.#mayHaveWritten = this.effect !== "harmless";
    if (first) return this.nodes.takeOver(request, this.#open, first, patienceMs, signal);
    if (isUrgent) request = { ...request, isUrgent };
    const waitMs = Math.max(0, (this.wait?.ms ?? 0) - elapsedMs);
    if (this.wait) request = { ...request, query: { ...request.query, ...waitQuery(this.wait, elapsedMs) } };
    if (session) request = { ...request, headers: { ...request.headers, "X-Session": session.toString() } };
    return this.nodes.exchange(request, this.#open, Math.min(patienceMs, leftMs), waitMs, leftMs, signal);
  }

  #final(error: DistriKVError): DistriKVError {
    return this.isInDoubt && this.effect !== "harmless" ? inDoubt(error) : withoutEffect(error);
  }
}
