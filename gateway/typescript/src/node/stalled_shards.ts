// The shards whose gets stay out of batches. A batch waits for all its shards, so one that has stalled must first answer a single get.
// Keys are hashed only while there is such a shard.
import type { Needs } from "../lanes.js";
import type { Nodes } from "../nodes.js";
import { Stopwatch } from "../time.js";
import type { Route } from "../transport.js";
import { STALLS_EXPECTED_MS } from "../turns.js";

export class StalledShards {
  /** The last stalled read of each lane. */
  readonly #stalls = new Map<string, { read: Needs; since: Stopwatch }>();

  constructor(private readonly nodes: Nodes) {}

  has(read: Needs): boolean {
    return this.#stalls.size > 0 && this.#stalls.has(this.nodes.turns.lanes.nameOf(read));
  }

  /** Takes reads that have failed, and never rejects. They count only during a stall, and not if the program is just busy. */
  async noteFailure(reads: readonly Needs[], route: Route | undefined): Promise<void> {
    const { lanes, expectsReadStalls } = this.nodes.turns;
    if (!expectsReadStalls) return;
    const since = new Stopwatch();
    route ??= await this.nodes.route(undefined).catch(() => undefined);
    if (route) await lanes.learnShards(route);
    for (const [name, { read }] of this.#stalls) if (lanes.nameOf(read) !== name) this.#stalls.delete(name); // the topology has changed
    for (const read of reads) this.#stalls.set(lanes.nameOf(read), { read, since });
  }

  noteAnswer(read: Needs): void {
    if (this.#stalls.size === 0) return;
    const name = this.nodes.turns.lanes.nameOf(read);
    // If the shard is unknown, the answer may be another one's.
    const isKnown = name !== read.kind;
    if (isKnown || (this.#stalls.get(name)?.since.elapsedMs ?? 0) >= STALLS_EXPECTED_MS) this.#stalls.delete(name);
  }
}
