// Notices that a node shows no sign of life.
import { sleep, startTimer, Stopwatch } from "./time.js";
import type { Incoming } from "./transport.js";

/** Of all uploads together. A node may refuse a slower one. */
export const SLOWEST_BYTES_PER_S = 64 << 10;

export class Silence {
  #stopTimer: (() => void) | undefined;
  #probes: AbortController | undefined;
  #isStopped = false;

  /** Calls `react` after `patienceMs` without reset(). The node may first hold the request for `waitMs`. */
  constructor(private readonly patienceMs: number, private readonly react: () => void, waitMs = 0) {
    this.reset(waitMs);
  }

  reset(waitMs = 0): void {
    this.#stopTimer?.();
    if (this.#isStopped) return;
    const due = performance.now() + waitMs + this.patienceMs;
    // A timer is late if the application has blocked the event loop. That time is not the node's: its answer may be waiting in the socket.
    const makeUp = (): void => {
      this.#stopTimer = startTimer(this.react, Math.min(Math.max(0, performance.now() - due), this.patienceMs / 2));
    };
    this.#stopTimer = startTimer(makeUp, Math.max(0, waitMs + this.patienceMs));
  }

  /**
   * An upload's progress is hidden by fetch and by the kernel's buffers, but a live node ends one that stalls. So a success of
   * `probe` counts as progress, for as long as the slowest upload of `bytes()` takes.
   */
  async followUpload(bytes: () => number, probe: (signal: AbortSignal) => Promise<boolean>): Promise<void> {
    if (bytes() < SLOWEST_BYTES_PER_S) return;
    const { signal } = (this.#probes = new AbortController());
    const started = new Stopwatch();
    const pauseMs = this.patienceMs / 4;
    let isAlive = true;
    for (let most = bytes(); started.elapsedMs < 1000 * Math.floor(most / SLOWEST_BYTES_PER_S); most = Math.max(most, bytes())) {
      await sleep(pauseMs, signal);
      if (signal.aborted) return;
      if (isAlive) this.reset(-pauseMs); // the probe gets its time, however late the pause has ended
      isAlive = await probe(signal);
      if (isAlive) this.reset();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#probes?.abort();
    this.#stopTimer?.();
  }
}

/** Reads the whole body. Each piece of it breaks the silence. */
export async function readBody(response: Incoming, silence?: Silence): Promise<Uint8Array[]> {
  const whole = response.takeRest?.();
  if (whole) return whole;
  silence?.reset();
  const pieces: Uint8Array[] = [];
  for (let piece = await response.read(); piece; piece = await response.read()) {
    pieces.push(piece);
    silence?.reset();
  }
  return pieces;
}
