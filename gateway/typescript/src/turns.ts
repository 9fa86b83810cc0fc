// Limits the calls that run at once, because each needs a connection.
//
// A node holds a request to a dead shard for seconds. So such calls may make way for new ones: an unanswered request is parked,
// which means that it stays open without its turn, and retries have their own turns.
import { Unavailable } from "./errors.js";
import { Queue } from "./queue.js";
import { hasRequestLimit } from "./request_limit.js";
import { sleep, Stopwatch } from "./time.js";

/** Of its timeout. A call that is sent later has no time for its reply, and would end with an unknown outcome. */
const LONGEST_SHARE = 0.75;
const LONGEST_SHARE_OF_RETRY = 0.9;
/** With the default limit, this is enough for 50 requests a second that a node holds for five seconds each. */
const PARKED_PER_TURN = 3;
/** An attempt that fails after this time has stalled. */
export const STALL_MS = 100;
/** After a stall, more are expected for this long. */
const STALLS_EXPECTED_MS = 5000;
/** After a retry of this length, the next call gets the turn, because its shard may be back. */
const LONG_RETRY_MS = 1000;

export interface Turn {
  /** The start of the call's timeout. */
  readonly started: Stopwatch;
  readonly taken: Stopwatch;
  state: "running" | "parked" | "retrying" | "ended";
  /** Called once, if the call is late while others wait for a turn. It runs in another call's async context. */
  onLate?: (() => void) | undefined;
}

export class Turns {
  /** Otherwise a call keeps its turn until it ends, and none of its requests stays open longer. */
  readonly yields: boolean;
  readonly #calls: Queue;
  readonly #retries: Queue;
  /** The oldest comes first. */
  readonly #parkable = new Set<Turn>();
  #freeParking: number;
  #isParking = false;
  #lastStall: Stopwatch | undefined;
  /** The slowest of the recent successes. More requests would not help a cluster that is only slow. */
  #slowest = { ms: 0, since: new Stopwatch() };

  /** While no stalls are expected, a request is parked only after `lateMs`. */
  constructor(count: number, private readonly lateMs: number, mayYield: boolean) {
    if (!(count >= 1) || Math.floor(count) !== count) throw new RangeError(`maxConnections must be a positive integer, not ${String(count)}`);
    this.#calls = new Queue(count);
    this.#retries = new Queue(count);
    this.yields = mayYield && !hasRequestLimit();
    this.#freeParking = this.yields ? PARKED_PER_TURN * count : 0;
  }

  get expectsStalls(): boolean {
    return (this.#lastStall?.elapsedMs ?? Infinity) < STALLS_EXPECTED_MS;
  }

  /** A queue that moves fails no call, and one that does not move fails them all within `timeoutMs`. Call end() afterwards. */
  async take(timeoutMs: number, signal: AbortSignal | undefined, began = new Stopwatch()): Promise<Turn> {
    const place = this.#calls.take(began, LONGEST_SHARE * timeoutMs, signal);
    if (this.#calls.hasWaiters && !this.#isParking) void this.#parkWhileCallsWait();
    const started = await place;
    if (!started) {
      signal?.throwIfAborted();
      throw new Unavailable("the call was not sent: the client's connections are all taken by calls that get no answer");
    }
    const turn: Turn = { started, taken: new Stopwatch(), state: "running" };
    this.#parkable.add(turn);
    return turn;
  }

  /** Ends the turn, and takes a place in the queue of a shard that does not answer. */
  async tradeFor(queue: Queue, turn: Turn, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.end(turn);
    if (await queue.take(turn.started, LONGEST_SHARE * timeoutMs, signal)) return;
    signal?.throwIfAborted();
    throw new Unavailable("the call was not sent: its shard does not answer");
  }

  /** Whether a call that should make way after this attempt can keep its turn. A retry's pauses limit the rate of prompt refusals. */
  mayKeep({ state }: Turn, attempt: Stopwatch): boolean {
    return !this.yields || (state === "retrying" && (!this.#retries.hasWaiters || attempt.elapsedMs < LONG_RETRY_MS));
  }

  /** Ends `first` once it has a turn for the call's retries. Undefined at the timeout, or if the signal is aborted. */
  async takeForRetries(first: Turn, timeoutMs: number, signal: AbortSignal): Promise<Turn | undefined> {
    const isAgain = first.state === "retrying"; // queueing again must not extend the timeout
    const started = await this.#retries.take(first.started, LONGEST_SHARE_OF_RETRY * timeoutMs, signal);
    if (!started) return undefined;
    this.end(first);
    return { started: isAgain ? first.started : started, taken: new Stopwatch(), state: "retrying" };
  }

  /** Prevents parking, for a call that is slow because it uses the link. */
  pin(turn: Turn): void {
    this.#parkable.delete(turn);
  }

  noteStall(): void {
    this.#lastStall = new Stopwatch();
  }

  noteSuccess({ state, taken }: Turn): void {
    this.#calls.noteSuccess();
    if (state === "retrying") this.#retries.noteSuccess();
    const ms = taken.elapsedMs;
    if (ms > STALL_MS / 2 && ms > this.#slowestMs) this.#slowest = { ms, since: new Stopwatch() };
  }

  /** It may be called again. */
  end(turn: Turn): void {
    this.#parkable.delete(turn);
    if (turn.state === "running") this.#calls.giveBack();
    if (turn.state === "retrying") this.#retries.giveBack();
    if (turn.state === "parked") this.#freeParking++;
    turn.state = "ended";
  }

  get #slowestMs(): number {
    const { ms, since } = this.#slowest;
    return since.elapsedMs < 2 * ms ? ms : 0;
  }

  async #parkWhileCallsWait(): Promise<void> {
    this.#isParking = true;
    do {
      this.#parkLateRequests();
      await sleep(STALL_MS / 10, undefined);
    } while (this.#calls.hasWaiters);
    this.#isParking = false;
  }

  #parkLateRequests(): void {
    const lateMs = Math.max(this.expectsStalls ? STALL_MS : this.lateMs, 2 * this.#slowestMs);
    for (const turn of this.#parkable) {
      if (turn.taken.elapsedMs < lateMs) return;
      turn.onLate?.();
      turn.onLate = undefined;
      if (this.#freeParking === 0) continue;
      this.end(turn);
      this.#freeParking--;
      turn.state = "parked";
    }
  }
}
