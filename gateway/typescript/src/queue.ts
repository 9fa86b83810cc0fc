// A semaphore whose waiters time out only if the queue does not move.
import { onAbort, startTimer, Stopwatch } from "./time.js";

const SLOW_PLACE_INTERVAL_MS = 50;
/** A slow place goes to a new call, or to one that has waited this long. Any other would often be sent just before its caller gives up. */
const PATIENT_MS = 700;

export class Queue {
  /** Each wakes a queued call. An AbortController would cost more CPU time than the call itself. */
  readonly #waiting = new Set<() => void>();
  /** When each slow place is due. */
  readonly #slow: number[] = [];
  #lastSuccess: Stopwatch | undefined;

  constructor(private free: number) {}

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Takes a place, and returns the start of the call's timeout: `began`, or the last success of a call ahead of it.
   * Returns undefined, without a place, `limitMs` after that start or when the signal is aborted.
   */
  async take(began: Stopwatch, limitMs: number, signal: AbortSignal | undefined): Promise<Stopwatch | undefined> {
    if (this.takeIfFree() || this.#takeSlow(0)) return began;
    const before = this.#lastSuccess;
    const started = (): Stopwatch => (this.#lastSuccess === before ? began : (this.#lastSuccess as Stopwatch));
    let wake = (): void => undefined;
    const waiter = (): void => { wake(); };
    this.#waiting.add(waiter);
    const cancel = onAbort(signal, waiter);
    const isWaiting = (): boolean => this.#waiting.has(waiter) && !signal?.aborted && started().elapsedMs < limitMs;
    while (isWaiting()) {
      const stopTimer = startTimer(waiter, Math.max(0, Math.min(PATIENT_MS, limitMs - started().elapsedMs)));
      await new Promise<void>((resolve) => (wake = resolve));
      stopTimer();
      if (isWaiting() && this.#takeSlow(PATIENT_MS)) this.#waiting.delete(waiter);
    }
    cancel();
    return this.#waiting.delete(waiter) ? undefined : started();
  }

  takeIfFree(): boolean {
    if (this.free <= 0) return false;
    this.free--;
    return true;
  }

  giveBack(): void {
    const [next] = this.#waiting;
    if (next) this.#waiting.delete(next);
    else this.free++;
    next?.();
  }

  /** Such places become free one at a time. */
  giveBackSlowly(): void {
    this.#slow.push(Math.max(performance.now(), this.#slow.at(-1) ?? 0) + SLOW_PLACE_INTERVAL_MS);
  }

  #takeSlow(earlyMs: number): boolean {
    return (this.#slow[0] ?? Infinity) <= performance.now() + earlyMs && this.#slow.shift() !== undefined;
  }

  /** Ends the limit for good. */
  open(): void {
    this.free = Infinity;
    while (this.hasWaiters) this.giveBack();
  }

  noteSuccess(): void {
    if (this.hasWaiters) this.#lastSuccess = new Stopwatch();
  }
}
