// Limits the calls that run at once, because each needs a connection. Calls on streams have their own, more numerous turns.
//
// A node holds a request to a dead shard for seconds. So such calls may make way for new ones: an unanswered request is parked,
// which means that it stays open without its turn, and retries have their own turns. If others wait, its lane is also limited.
import type { Attempts } from "./attempts.js";
import { Unavailable } from "./errors.js";
import { Lanes, type Needs } from "./lanes.js";
import { Queue } from "./queue.js";
import { hasRequestLimit } from "./request_limit.js";
import { sleep, Stopwatch, withAnySignal } from "./time.js";
import type { Route } from "./transport.js";

/** Of its timeout. A call that is sent later has no time for its reply, and would end with an unknown outcome. */
const LONGEST_SHARE = 0.75;
const LONGEST_SHARE_OF_RETRY = 0.9;
/** With the default limit, this is enough for 50 requests a second that a node holds for five seconds each. */
const PARKED_PER_TURN = 3;
/** So many calls on streams count as one plain request. With the default limit, fewer than 4,096 are then open, as a node asks. */
export const STREAM_CALLS_PER_TURN = 15;
/** Of the turns, for each lane that is limited. */
const LANE_SHARE = 0.25;
/** An attempt that fails after this time has stalled. */
export const STALL_MS = 100;
/** After a stall, more are expected for this long. */
const STALLS_EXPECTED_MS = 5000;
/** A call keeps its turn through so many prompt refusals, because its retry must not queue behind those of a dead shard. */
const PROMPT_RETRIES = 2;
/** After a retry of this length, the next call gets the turn, because its shard may be back. */
const LONG_RETRY_MS = 1000;
/** Each closed request costs a later call a handshake. So many are harmless. */
const FREE_CLOSES = 8;
const CLOSES_PERIOD_MS = 10_000;

export interface Turn {
  readonly needs: Needs;
  readonly attempts: Attempts;
  /** The start of the call's timeout. */
  started: Stopwatch;
  taken: Stopwatch;
  state: "none" | "running" | "parked" | "retrying";
  refusals: number;
  isLate?: boolean;
  /** Of its lane, if the call has a place there. */
  share?: Queue | undefined;
}

export class Turns {
  readonly lanes: Lanes;
  /** Otherwise a call keeps its turn until it ends, and none of its requests stays open longer. */
  readonly #yields: boolean;
  readonly #calls: Queue;
  readonly #retries: Queue;
  /** The oldest comes first. */
  readonly #running = new Set<Turn>();
  #freeParking: number;
  #isParking = false;
  #lastStall: Stopwatch | undefined;
  /** The slowest of the recent successes. More requests would not help a cluster that is only slow. */
  #slowest = { ms: 0, since: new Stopwatch() };
  #closes = { count: 0, since: new Stopwatch() };

  /** While no stalls are expected, a request is parked only after `lateMs`. `scale` multiplies all limits but that of the retries. */
  constructor(count: number, private readonly lateMs: number, mayYield: boolean, readTopology: (route: Route) => Promise<unknown>, scale = 1) {
    if (!(count >= 1) || Math.floor(count) !== count) throw new RangeError(`maxConnections must be a positive integer, not ${String(count)}`);
    this.#calls = new Queue(scale * count);
    this.#retries = new Queue(count);
    this.lanes = new Lanes(Math.ceil(LANE_SHARE * scale * count), readTopology);
    this.#yields = mayYield && !hasRequestLimit();
    this.#freeParking = this.#yields ? PARKED_PER_TURN * scale * count : 0;
  }

  /** A queue that moves fails no call, and one that does not move fails them all within `timeoutMs`. Call end() even if it throws. */
  async take(turn: Turn, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const fail = (why: string): never => {
      signal?.throwIfAborted();
      throw new Unavailable(`the call was not sent: ${why}`);
    };
    for (let passed: Queue | undefined; ;) {
      const place = this.#calls.take(turn.started, LONGEST_SHARE * timeoutMs, signal);
      if (this.#calls.hasWaiters && !this.#isParking) void this.#parkWhileCallsWait();
      turn.started = (await place) ?? fail("the client's connections are all taken by calls that get no answer");
      const lane = this.lanes.find(turn.needs); // only now, because it may have been limited during the wait
      if (!lane || lane.share === passed) break;
      this.#calls.giveBack();
      passed = lane.share;
      if (!await passed.take(turn.started, LONGEST_SHARE * timeoutMs, signal)) fail("its shard does not answer");
      if (lane.hasShards) turn.share = passed;
      else passed.giveBackSlowly();
    }
    turn.taken = new Stopwatch();
    this.track(turn);
  }

  /** For a call that has no Turn yet. It ends with endUntracked(), unless it calls track(). */
  takeUntracked(): boolean {
    return !this.lanes.hasLimits && this.#calls.takeIfFree();
  }

  endUntracked(): void {
    this.#calls.noteSuccess();
    this.#calls.giveBack();
  }

  track(turn: Turn): void {
    turn.state = "running";
    this.#running.add(turn);
  }

  /** Returns whether the call must join the retries. It need not if its node is down: another one will serve it, or none any call. */
  noteFailure(turn: Turn, { elapsedMs }: Stopwatch, isNodeDown: boolean): boolean {
    if (elapsedMs >= STALL_MS) this.#lastStall = new Stopwatch();
    if (!this.#yields || isNodeDown) return false;
    if (turn.state === "retrying") return this.#retries.hasWaiters && elapsedMs >= LONG_RETRY_MS;
    return elapsedMs >= STALL_MS || ++turn.refusals > PROMPT_RETRIES;
  }

  /** Trades the turn for one among the retries, unless a late answer comes first. Returns false at the timeout. */
  async joinRetries(turn: Turn, timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { state, taken, attempts } = turn;
    const place = withAnySignal([signal], (either, stopWaiting) => {
      void attempts.hasLateAnswer().then((isAnswered) => {
        if (isAnswered) stopWaiting();
        else if (turn.taken === taken) this.#release(turn);
      });
      return this.#retries.take(turn.started, LONGEST_SHARE_OF_RETRY * timeoutMs, either);
    });
    if (this.#retries.hasWaiters) this.#limitLane(turn, "late");
    const started = await place;
    if (!started) return attempts.answered !== undefined;
    this.#release(turn);
    // Queueing again must not extend the timeout.
    Object.assign(turn, { started: state === "retrying" ? turn.started : started, taken: new Stopwatch(), state: "retrying" });
    return true;
  }

  noteAnswer({ state, taken, needs }: Turn, isRefused: boolean): void {
    if (!isRefused) this.lanes.noteSuccess(needs);
    this.#calls.noteSuccess();
    if (state === "retrying") this.#retries.noteSuccess();
    const ms = taken.elapsedMs;
    if (ms > STALL_MS / 2 && ms > this.#slowestMs) this.#slowest = { ms, since: new Stopwatch() };
  }

  /** Counts a call that ends with an open request, and returns whether there are too many of those to just close them. */
  countAbandoned(): boolean {
    if (this.#closes.since.elapsedMs >= CLOSES_PERIOD_MS) this.#closes = { count: 0, since: new Stopwatch() };
    return this.#yields && ++this.#closes.count > FREE_CLOSES;
  }

  /** A closed write keeps its place in the lane for a while, which limits the rate of new connections. */
  end(turn: Turn, isClosedWrite = false): void {
    this.#release(turn);
    if (isClosedWrite) this.#limitLane(turn, "closed");
    if (isClosedWrite) turn.share?.giveBackSlowly();
    else turn.share?.giveBack();
  }

  #release(turn: Turn): void {
    this.#running.delete(turn);
    if (turn.state === "running") this.#calls.giveBack();
    if (turn.state === "retrying") this.#retries.giveBack();
    if (turn.state === "parked") this.#freeParking++;
    turn.state = "none";
  }

  #limitLane({ needs, attempts: { route } }: Turn, cause: "late" | "closed"): void {
    if (route) void this.lanes.limit(needs, route, cause);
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
    const expectsStalls = (this.#lastStall?.elapsedMs ?? Infinity) < STALLS_EXPECTED_MS;
    const lateMs = Math.max(expectsStalls ? STALL_MS : this.lateMs, 2 * this.#slowestMs);
    for (const turn of this.#running) {
      if (turn.taken.elapsedMs < lateMs) return;
      if (turn.attempts.usesLink) continue;
      if (!turn.isLate) this.#limitLane(turn, "late");
      turn.isLate = true;
      if (this.#freeParking === 0) continue;
      this.#release(turn);
      this.#freeParking--;
      turn.state = "parked";
    }
  }
}
