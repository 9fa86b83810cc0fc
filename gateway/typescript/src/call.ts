// One call: its attempts, its timeout, and whether its write may have happened.
import { Attempts } from "./attempts.js";
import type { Query } from "./bytes.js";
import { ConditionFailed, DistriKVError, InternalError, isTransient, LeaseEnded, NotACounter, Unavailable, UnknownOutcome } from "./errors.js";
import { checkedTimeout, type HttpRequest, LONGEST_TIMEOUT_MS, type Nodes, type Reply } from "./nodes.js";
import type { Needs } from "./outages.js";
import type { Queue } from "./queue.js";
import { Backoff, durationText, Stopwatch, withAnySignal } from "./time.js";
import { SMALL_BODY_BYTES } from "./transport.js";
import { STALL_MS, type Turn } from "./turns.js";
import type { Session } from "./versions.js";

export interface Abortable {
  /** The call rejects with the signal's reason. An aborted write has an unknown outcome. */
  signal?: AbortSignal | undefined;
}

export interface CallOptions extends Abortable {
  /** Overrides the client's. */
  timeoutMs?: number | undefined;
  session?: Session | undefined;
  /** @internal See HttpRequest. */
  isUrgent?: boolean | undefined;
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

/** A call keeps its turn through so many prompt refusals, because its retry must not queue behind those of a dead shard. */
const PROMPT_RETRIES = 2;
/** Beyond the time for which the node may hold a wait. Behind a load balancer, nothing else shows that this node is frozen. */
const FIRST_WAIT_PATIENCE_MS = 2000;

export class Call {
  /** Whether an attempt has ended with an unknown outcome. */
  isInDoubt = false;
  /** Whether the reply that ended it was a failure that a retry could have changed. */
  isRefused = false;
  readonly #open = new Attempts();
  #turn: Turn | undefined;
  /** The queue of an outage, in which it has a place. */
  #queue: Queue | undefined;
  #refusals = 0;

  constructor(private readonly nodes: Nodes, private readonly effect: Effect, private readonly options: CallOptions,
    private readonly wait?: Wait) {}

  /**
   * Returns what `read` makes of a reply. Tries the next node if there is none, or if `read` throws a transient error.
   * No retry starts after `retryMs`.
   */
  async run<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs = Infinity): Promise<T> {
    return this.#inTurn(request, (timeoutMs) => this.#attempts(request, read, retryMs, timeoutMs));
  }

  /** Makes a single attempt. `onTurn` is called before it, with the start of the timeout. */
  once(request: HttpRequest, onTurn: (started: Stopwatch) => void): Promise<Reply> {
    return this.#inTurn(request, (timeoutMs) => {
      onTurn(this.#turn?.started ?? new Stopwatch());
      const attempt = new Stopwatch();
      return this.#send(request, timeoutMs / 4, 0).catch((error: unknown) => {
        this.#noteFailure(attempt);
        throw error;
      });
    });
  }

  async #inTurn<T>({ isStream, body, needs }: HttpRequest, work: (timeoutMs: number) => Promise<T>): Promise<T> {
    const { nodes, options } = this;
    const timeoutMs = checkedTimeout(options.timeoutMs ?? nodes.timeoutMs);
    // Waits and watches would keep their turns for long, and a renewal that waited for one would come too late.
    const needsTurn = !this.wait && !isStream && !options.isUrgent;
    try {
      if (needsTurn) await this.#takeTurn(needs, timeoutMs);
      if ((body?.length ?? 0) >= SMALL_BODY_BYTES) this.#pin();
      const result = await work(timeoutMs);
      if (this.#turn) nodes.turns.noteSuccess(this.#turn);
      if (!this.isRefused) nodes.outages.noteAnswer(needs);
      return result;
    } finally {
      void this.#end();
    }
  }

  /** Looks for an outage once it has a turn, because that may have become known while the call waited. */
  async #takeTurn(needs: Needs | undefined, timeoutMs: number): Promise<void> {
    const { turns, outages } = this.nodes;
    const { signal } = this.options;
    let turn = await turns.take(timeoutMs, signal);
    for (let queue = outages.queueFor(needs); queue && queue !== this.#queue; queue = outages.queueFor(needs)) {
      await turns.tradeFor(queue, turn, timeoutMs, signal);
      this.#queue?.giveBack();
      this.#queue = queue;
      turn = await turns.take(timeoutMs, signal, turn.started);
    }
    // V8 allocates a function that is assigned straight to a property in the old heap, where it keeps the whole call alive.
    const onLate = (): void => { if (needs && this.#open.route) void outages.noteLate(needs, this.#open.route); };
    turn.onLate = onLate;
    this.#turn = turn;
  }

  /** A request that stays open after its call keeps the turn, which bounds their number. */
  async #end(): Promise<void> {
    const overdue = this.#open.takeOverdue();
    const last = this.#turn && this.nodes.turns.yields && overdue.pop();
    for (const transfer of overdue) transfer.abort();
    if (last) await this.nodes.abandoned.finish(last);
    if (this.#turn) this.nodes.turns.end(this.#turn);
    this.#queue?.giveBack();
  }

  async #attempts<T>(request: HttpRequest, read: (reply: Reply) => T, retryMs: number, timeoutMs: number): Promise<T> {
    const { signal } = this.options;
    const began = new Stopwatch();
    const waitMs = this.wait?.ms ?? 0;
    const leftMs = (): number => waitMs + Math.min(timeoutMs - (this.#turn?.started ?? began).elapsedMs, LONGEST_TIMEOUT_MS - began.elapsedMs);
    // An attempt that has no time for its reply would only turn a refusal into an unknown outcome.
    const hasTime = (): boolean => leftMs() >= timeoutMs / 10 && began.elapsedMs < retryMs;
    const backoff = new Backoff();
    // A silent node must not use up the timeout, yet a slow node must get a longer attempt.
    let patienceMs = this.effect === "unsafe" ? timeoutMs : Math.min(timeoutMs / 4, waitMs > 0 ? FIRST_WAIT_PATIENCE_MS : Infinity);
    for (;;) {
      signal?.throwIfAborted();
      const attempt = new Stopwatch();
      try {
        const result = read(await this.#send(request, Math.min(patienceMs, leftMs()), began.elapsedMs));
        // A node that is cut off from the cluster answers probes, so only another node's success shows its fault.
        for (const node of this.#open.silent) if (node !== this.#open.node) this.nodes.avoid(node);
        return result;
      } catch (error) {
        const makesWay = (isTransient(error) || signal?.aborted) && this.#noteFailure(attempt);
        signal?.throwIfAborted();
        if (!(error instanceof DistriKVError)) throw error;
        this.isInDoubt ||= error instanceof UnknownOutcome || error instanceof InternalError;
        if (!isTransient(error) || (this.isInDoubt && this.effect === "unsafe")) throw this.#final(error);
        if (attempt.elapsedMs >= 0.9 * patienceMs) patienceMs = Math.min(2 * patienceMs, timeoutMs);
        const hasTurn = !makesWay || await this.#joinRetries(attempt, timeoutMs);
        await backoff.pause(signal);
        if (!hasTurn || !hasTime()) throw this.#final(error);
      }
    }
  }

  /** Returns whether the call should give up its turn. It need not if the fault was the node's: another one will serve it, or none any call. */
  #noteFailure(attempt: Stopwatch): boolean {
    const { node } = this.#open;
    if (!this.#turn || node === undefined) return false;
    const hasStalled = attempt.elapsedMs >= STALL_MS;
    if (hasStalled) this.nodes.turns.noteStall();
    return !this.nodes.isDown(node) && (hasStalled || ++this.#refusals > PROMPT_RETRIES);
  }

  /** Trades the call's turn for one among the retries, unless a late answer comes first. Returns whether the call may go on. */
  async #joinRetries(attempt: Stopwatch, timeoutMs: number): Promise<boolean> {
    const first = this.#turn;
    const { turns } = this.nodes;
    if (!first || turns.mayKeep(first, attempt)) return true;
    this.#refusals = Infinity;
    return withAnySignal([this.options.signal], async (signal, stopWaiting) => {
      void this.#open.hasLateAnswer().then((isAnswered) => {
        if (isAnswered) stopWaiting();
        else turns.end(first);
      });
      this.#turn = (await turns.takeForRetries(first, timeoutMs, signal)) ?? first;
      return this.#turn !== first || signal.aborted;
    });
  }

  #pin(): void {
    if (this.#turn) this.nodes.turns.pin(this.#turn);
  }

  async #send(request: HttpRequest, patienceMs: number, elapsedMs: number): Promise<Reply> {
    const { session, signal, isUrgent } = this.options;
    const { onHeaders } = request;
    // A spread with new properties is much slower in V8.
    request = Object.assign({}, request, { isUrgent, onHeaders: () => { this.#pin(); onHeaders?.(); } });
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
