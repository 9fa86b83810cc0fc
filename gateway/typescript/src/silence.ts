// Ends an attempt whose node shows no sign of life.
import { sleep, Stopwatch } from "./time.js";

/** A node refuses an upload that is slower than 64 KiB/s. */
const SLOWEST_BYTES_PER_S = 64 << 10;

export class Silence {
  readonly #late = new AbortController();
  readonly #end = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** The node may first hold the request for `waitMs`. */
  constructor(private readonly patienceMs: number, waitMs: number) {
    this.reset(waitMs);
  }

  /** Aborted after `patienceMs` without reset(). */
  get signal(): AbortSignal {
    return this.#late.signal;
  }

  reset(waitMs = 0): void {
    clearTimeout(this.#timer);
    if (!this.#end.signal.aborted) this.#timer = setTimeout(() => { this.#late.abort(new Error("timed out")); }, waitMs + this.patienceMs);
  }

  /**
   * fetch does not report an upload's progress, but a live node ends one that stalls. So a success of `probe` counts as
   * progress, for as long as the slowest upload of `bytes()` takes.
   */
  async followUpload(bytes: () => number, probe: (signal: AbortSignal) => Promise<boolean>): Promise<void> {
    const { signal } = this.#end;
    const started = new Stopwatch();
    for (let most = bytes(); started.elapsedMs < 1000 * Math.floor(most / SLOWEST_BYTES_PER_S); most = Math.max(most, bytes())) {
      await sleep(this.patienceMs / 4, signal);
      if (signal.aborted) return;
      if (await probe(signal).catch(() => false)) this.reset();
    }
  }

  stop(): void {
    this.#end.abort();
    clearTimeout(this.#timer);
  }
}

/** Reads the whole body. Each piece of it breaks the silence. */
export async function readBody(response: Response, silence: Silence): Promise<Uint8Array> {
  silence.reset();
  const reader = response.body?.getReader();
  if (!reader) return new Uint8Array(await response.arrayBuffer());
  const pieces: Uint8Array[] = [];
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    pieces.push(piece.value);
    silence.reset();
  }
  const body = new Uint8Array(pieces.reduce((bytes, { length }) => bytes + length, 0));
  let at = 0;
  for (const piece of pieces) {
    body.set(piece, at);
    at += piece.length;
  }
  return body;
}
