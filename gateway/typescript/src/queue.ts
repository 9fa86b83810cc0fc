// A semaphore whose waiters time out only if the queue does not move.
import { onAbort, Stopwatch } from "./time.js";

export class Queue {
  /** Each wakes a queued call. An AbortController would cost more CPU time than the call itself. */
  readonly #waiting = new Set<() => void>();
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
    if (this.free > 0) {
      this.free--;
      return began;
    }
    const before = this.#lastSuccess;
    const started = (): Stopwatch => (this.#lastSuccess === before ? began : (this.#lastSuccess as Stopwatch));
    let wake = (): void => undefined;
    const waiter = (): void => { wake(); };
    this.#waiting.add(waiter);
    const cancel = onAbort(signal, waiter);
    while (this.#waiting.has(waiter) && !signal?.aborted && started().elapsedMs < limitMs) {
      const timer = setTimeout(waiter, Math.max(0, limitMs - started().elapsedMs));
      await new Promise<void>((resolve) => (wake = resolve));
      clearTimeout(timer);
    }
    cancel();
    return this.#waiting.delete(waiter) ? undefined : started();
  }

  giveBack(): void {
    const [next] = this.#waiting;
    if (next) this.#waiting.delete(next);
    else this.free++;
    next?.();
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
