// Requests whose callers have left. Only closing its connection cancels a request, and the next call must then open a new one.
// So that impatient callers do not flood a node with handshakes, most of their requests stay open until it answers.
import { readBody } from "./silence.js";
import { Stopwatch } from "./time.js";
import { SMALL_BODY_BYTES, type Transfer } from "./transport.js";

const CLOSES_PER_PERIOD = 8;
const PERIOD_MS = 10_000;
/** A live node answers within five seconds. */
const LONGEST_OPEN_MS = 8000;

export class Abandoned {
  #period = new Stopwatch();
  #closes = 0;

  /** Resolves when the request's connection is free or closed. REQUIRES: nobody reads the response. */
  async finish(transfer: Transfer): Promise<void> {
    if (this.#period.elapsedMs >= PERIOD_MS) [this.#period, this.#closes] = [new Stopwatch(), 0];
    if (!transfer.isUnsent && this.#closes++ >= CLOSES_PER_PERIOD) {
      const timer = setTimeout(() => { transfer.abort(); }, LONGEST_OPEN_MS);
      const isRead = await transfer.response
        .then(async (response) => Number(response.header("Content-Length") ?? 0) < SMALL_BODY_BYTES && Boolean(await readBody(response)))
        .catch(() => false);
      clearTimeout(timer);
      if (isRead) return;
    }
    transfer.abort();
  }
}
