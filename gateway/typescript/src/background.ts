// The requests that no call waits for, such as probes. Each keeps its process alive, so they end soon after the client's last call.
import { readBody } from "./silence.js";
import { startTimer } from "./time.js";
import { SMALL_BODY_BYTES, type Transfer } from "./transport.js";

const IDLE_MS = 500;
/** A live node answers within five seconds. */
const LONGEST_LINGER_MS = 8000;

export class Background {
  readonly #requests = new Set<{ abort(): void }>();
  #calls = 0;
  #stopIdleTimer: (() => void) | undefined;

  countCall(change: 1 | -1): void {
    this.#calls += change;
    if (this.#requests.size > 0) this.#setTimer();
  }

  /** Awaits `outcome`, and aborts its request if the client becomes idle. */
  async run<T>(request: { abort(): void }, outcome: Promise<T>): Promise<T> {
    this.#requests.add(request);
    this.#setTimer();
    return outcome.finally(() => {
      this.#requests.delete(request);
      if (this.#requests.size === 0) this.#setTimer();
    });
  }

  /** Discards the answer to an abandoned read, which saves its connection. Resolves when that is free or closed. */
  async linger(transfer: Transfer): Promise<void> {
    const stopTimer = startTimer(() => { transfer.abort(); }, LONGEST_LINGER_MS);
    const body = transfer.response.then(async (response) => Number(response.header("Content-Length") ?? 0) < SMALL_BODY_BYTES && readBody(response));
    if (!await this.run(transfer, body).catch(() => false)) transfer.abort();
    stopTimer();
  }

  #setTimer(): void {
    this.#stopIdleTimer?.();
    if (this.#calls > 0 || this.#requests.size === 0) return;
    this.#stopIdleTimer = startTimer(() => { for (const one of this.#requests) one.abort(); }, IDLE_MS);
  }
}
