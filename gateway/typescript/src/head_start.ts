// The first attempt of a batch, sent on a stream before there is a Call. Nearly all succeed at once, and a Call costs several times their
// CPU time. After anything but a prompt success, a Call takes the attempt over as its own first one, with its turn and its timeout.
import type { Attempt } from "./attempts.js";
import type { ResultJson } from "./operations.js";
import type { StreamTransfer } from "./streams.js";
import { onAbort, Stopwatch } from "./time.js";
import type { Route } from "./transport.js";

export class HeadStart implements Attempt {
  readonly sent = new Stopwatch();

  /** `onSuccess` ends the call. */
  constructor(readonly node: string, readonly route: Route, readonly transfer: StreamTransfer, private readonly onSuccess: () => void) {}

  get path(): string {
    return "/v1/stream";
  }

  /** The results of a prompt success. Otherwise undefined, and the caller must pass this to Call.run(). */
  results(signal: AbortSignal | undefined): Promise<ResultJson[] | undefined> {
    return new Promise((resolve) => {
      let cancel: (() => void) | undefined;
      this.transfer.onNews = (successes) => {
        cancel?.();
        if (successes) this.onSuccess();
        resolve(successes);
      };
      if (signal) cancel = onAbort(signal, () => { this.transfer.abort(signal.reason); });
    });
  }
}
