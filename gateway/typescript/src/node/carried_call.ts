// One attempt of a call on a stream.
import type { ResultJson } from "../operations.js";
import type { StreamAnswer, StreamCall, StreamTransfer } from "../streams.js";
import type { Stopwatch } from "../time.js";

export interface Carrier {
  cancel(call: CarriedCall): void;
  noteSilence(): void;
}

export class CarriedCall implements StreamTransfer {
  readonly isShared = true;
  onNews: StreamTransfer["onNews"];
  progress: Stopwatch | undefined;
  isSent = false;
  /** Whether the stream's timer has found it open before. */
  isOld = false;
  #answer: StreamAnswer | undefined;
  #failure: { reason: unknown } | undefined;
  #response: Promise<StreamAnswer> | undefined;
  #wake: (() => void) | undefined;

  constructor(private readonly carrier: Carrier, readonly id: number, readonly call: StreamCall, readonly timeoutMs: number) {}

  /** Most calls need only `onNews`, so the promise is created on demand. */
  get response(): Promise<StreamAnswer> {
    return (this.#response ??= this.#awaitEnd());
  }

  resolve(answer: StreamAnswer): void {
    this.#answer = answer;
    this.#wake?.();
    this.report(answer.successes);
  }

  reject(reason: unknown): void {
    this.#failure ??= { reason };
    this.#wake?.();
    this.report();
  }

  report(successes?: ResultJson[]): void {
    const { onNews } = this;
    this.onNews = undefined;
    onNews?.(successes);
  }

  noteSilence(): void {
    this.carrier.noteSilence();
  }

  abort(reason: unknown = new Error("aborted")): void {
    this.carrier.cancel(this);
    this.reject(reason);
  }

  async #awaitEnd(): Promise<StreamAnswer> {
    if (!this.#answer && !this.#failure) await new Promise<void>((resolve) => (this.#wake = resolve));
    if (!this.#answer) throw this.#failure?.reason;
    return this.#answer;
  }
}
