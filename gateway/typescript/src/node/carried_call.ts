// One attempt of a call on a stream.
import type { StreamAnswer, StreamCall, StreamTransfer } from "../streams.js";
import type { Stopwatch } from "../time.js";

export interface Carrier {
  cancel(call: CarriedCall): void;
  noteSilence(): void;
}

export class CarriedCall implements StreamTransfer {
  readonly isShared = true;
  readonly response: Promise<StreamAnswer>;
  resolve!: (answer: StreamAnswer) => void;
  reject!: (reason: unknown) => void;
  onSlow: (() => void) | undefined;
  progress: Stopwatch | undefined;
  isSent = false;
  /** Whether the stream's timer has found it open before. */
  isOld = false;

  constructor(private readonly carrier: Carrier, readonly id: number, readonly call: StreamCall, readonly timeoutMs: number) {
    this.response = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  noteSilence(): void {
    this.carrier.noteSilence();
  }

  abort(reason: unknown = new Error("aborted")): void {
    this.carrier.cancel(this);
    this.reject(reason);
  }
}
