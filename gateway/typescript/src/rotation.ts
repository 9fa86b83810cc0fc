// Chooses nodes in turn. One that has failed is left out until it answers a probe, so a silent machine delays calls only once.
import type { Attempts } from "./attempts.js";
import { Stopwatch } from "./time.js";

/** From a failure to the first probe, and between probes. */
const PROBE_INTERVAL_MS = 10_000;
/** The same while a node refuses a call. It may be cut off from the cluster, so that only an avoided node can serve. */
const URGENT_PROBE_INTERVAL_MS = 1000;
/** A request keeps its process alive. So only calls start probes, and these end once the client has been idle for this long. */
const IDLE_MS = 250;

export class Rotation {
  /** By node: the time since it failed or was probed. */
  readonly #avoided = new Map<string, Stopwatch>();
  readonly #probes = new Map<string, AbortController>();
  #turn = Math.floor(Math.random() * 1024);
  #requests = 0;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  /** `answers` probes a node, and never rejects. */
  constructor(private readonly answers: (node: string, signal: AbortSignal) => Promise<boolean>) {}

  /** The node for a request: an avoided one only if no other is left. Call release() after the request. REQUIRES: `all` is not empty. */
  acquire(all: readonly string[], { asked, hasAnswer: wasRefused }: Attempts): string {
    this.#requests++;
    clearTimeout(this.#idleTimer);
    for (const [node, since] of this.#avoided) {
      if (since.elapsedMs < (wasRefused && !this.#probes.has(node) ? URGENT_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS)) continue;
      if (all.includes(node)) void this.#probe(node);
      else this.#avoided.delete(node);
    }
    const sound = all.filter((node) => !this.#avoided.has(node));
    const choice = sound.length > 0 ? sound : all;
    // Concurrent calls advance the turn too, so by itself it could send every attempt of one call to the same silent node.
    const fresh = choice.filter((node) => !asked.has(node));
    return (fresh.length > 0 ? fresh[this.#turn++ % fresh.length] : [...asked].find((node) => choice.includes(node))) as string;
  }

  release(): void {
    if (--this.#requests > 0 || this.#probes.size === 0) return;
    this.#idleTimer = setTimeout(() => { for (const probe of this.#probes.values()) probe.abort(); }, IDLE_MS);
  }

  avoid(node: string): void {
    this.#avoided.set(node, new Stopwatch());
  }

  restore(node: string): void {
    this.#avoided.delete(node);
  }

  async #probe(node: string): Promise<void> {
    this.avoid(node);
    this.#probes.get(node)?.abort();
    const probe = new AbortController();
    this.#probes.set(node, probe);
    if (await this.answers(node, probe.signal)) this.restore(node);
    if (this.#probes.get(node) === probe) this.#probes.delete(node);
    if (this.#probes.size === 0) clearTimeout(this.#idleTimer);
  }
}
