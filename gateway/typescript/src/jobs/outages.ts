// Repeats a worker's requests through outages, and reports each outage once.
import type { CallOptions } from "../call.js";
import { JobLost, Unavailable } from "../errors.js";
import { RETRY_MS } from "../lease.js";
import { Refusals } from "../refusals.js";
import { Silence } from "../silence.js";
import { sleep, Stopwatch } from "../time.js";

/** Longer than a failover, and than an attempt at a frozen node with the default timeout. */
const OUTAGE_MS = 3500;

interface Listener {
  onOutage(error: unknown): void;
  onRecovery(lastedMs: number): void;
}

export interface Persistence {
  /** Ends the request at once. */
  signal?: AbortSignal;
  /** For how long a node may hold the request. */
  waitMs?: number;
  /** Called after each attempt that fails. */
  onFailure?: () => void;
}

export class Outages {
  /** By performance.now(). */
  #lastAnswer = -Infinity;
  #outage: Stopwatch | undefined;

  /** Once `stop` is aborted, a request is not repeated after its timeout. */
  constructor(private readonly stop: AbortSignal, private readonly listener: Listener) {}

  /** Calls `send` until it succeeds, or throws an error that no retry can change. `hasFailed()` tells whether an attempt has failed. */
  async outlast<T>(send: (options: CallOptions, hasFailed: () => boolean) => Promise<T>,
    { signal, waitMs, onFailure }: Persistence = {}): Promise<T> {
    const refusals = new Refusals();
    let failure: unknown;
    const options = { signal, onFailure: (error: unknown) => {
      failure = error;
      onFailure?.();
    } };
    // A timer, because a frozen node or a long timeout would delay the request's own error.
    const silence = new Silence(OUTAGE_MS, () => {
      if (performance.now() - this.#lastAnswer < OUTAGE_MS) silence.reset(this.#lastAnswer - performance.now());
      else this.#begin(failure ?? new Unavailable("no node answers"));
    }, waitMs);
    try {
      for (;;) {
        try {
          const result = await send(options, () => failure !== undefined);
          this.#noteAnswer();
          return result;
        } catch (error) {
          if (error instanceof JobLost) this.#noteAnswer();
          if (error instanceof JobLost || refusals.isDefinite(error) || this.stop.aborted || signal?.aborted) throw error;
          failure = error;
        }
        await sleep(RETRY_MS, signal);
      }
    } finally {
      silence.stop();
    }
  }

  #begin(error: unknown): void {
    if (this.#outage) return;
    this.#outage = new Stopwatch();
    this.listener.onOutage(error);
  }

  #noteAnswer(): void {
    this.#lastAnswer = performance.now();
    if (this.#outage) this.listener.onRecovery(OUTAGE_MS + this.#outage.elapsedMs);
    this.#outage = undefined;
  }
}
