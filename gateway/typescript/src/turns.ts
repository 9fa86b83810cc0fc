// Limits the calls that run at once, because fetch opens a connection for each. The others wait in order.
import { Unavailable } from "./errors.js";
import { onAbort, Stopwatch } from "./time.js";

/** Of its timeout. A call that is sent later has no time for its reply, and would end with an unknown outcome. */
const LONGEST_SHARE = 0.75;

export class Turns {
  #free: number;
  /** Each wakes a queued call. An AbortController would cost more CPU time than the call itself. */
  readonly #waiting = new Set<() => void>();
  #lastSuccess = new Stopwatch();

  constructor(count: number) {
    if (!(count >= 1) || Math.floor(count) !== count) throw new RangeError(`maxConnections must be a positive integer, not ${String(count)}`);
    this.#free = count;
  }

  /**
   * Runs `work` in its turn, and gives it the start of its timeout: now, or the last success of a call ahead of it.
   * So a queue that moves fails no call, and one that does not move fails them all within `timeoutMs`.
   */
  async run<T>(timeoutMs: number, signal: AbortSignal | undefined, work: (started: Stopwatch) => Promise<T>): Promise<T> {
    let started = new Stopwatch();
    if (this.#free > 0) this.#free--;
    else started = await this.#wait(started, LONGEST_SHARE * timeoutMs, signal);
    try {
      const result = await work(started);
      this.#lastSuccess = new Stopwatch();
      return result;
    } finally {
      const [next] = this.#waiting;
      if (next) this.#waiting.delete(next);
      else this.#free++;
      next?.();
    }
  }

  async #wait(queued: Stopwatch, timeoutMs: number, signal: AbortSignal | undefined): Promise<Stopwatch> {
    const started = (): Stopwatch => (this.#lastSuccess.elapsedMs < queued.elapsedMs ? this.#lastSuccess : queued);
    let wake = (): void => undefined;
    const turn = (): void => { wake(); };
    this.#waiting.add(turn);
    const cancel = onAbort(signal, turn);
    while (this.#waiting.has(turn) && !signal?.aborted && started().elapsedMs < timeoutMs) {
      const timer = setTimeout(turn, Math.max(0, timeoutMs - started().elapsedMs));
      await new Promise<void>((resolve) => (wake = resolve));
      clearTimeout(timer);
    }
    cancel();
    if (!this.#waiting.delete(turn)) return started();
    signal?.throwIfAborted();
    throw new Unavailable("the call was not sent: the client's connections are all taken by calls that get no answer");
  }
}
