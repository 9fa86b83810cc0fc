// A lane is the calls of one kind that need the same shards. One that stalls may use only a share of the turns until its next success,
// so it delays no other. Keys are hashed only while there is such a lane. The shards decide only who waits, so they may be stale.
import { toBinary } from "./bytes.js";
import type { Fields } from "./operations.js";
import { Queue } from "./queue.js";
import { slotOf } from "./slots.js";
import { Stopwatch } from "./time.js";
import type { Route } from "./transport.js";

export const TOPOLOGY_VALID_MS = 10_000;
export const TOPOLOGY_RETRY_MS = 1000;
/** The limit of a lane without calls ends after this time. */
const UNUSED_MS = 15_000;

/** What a request needs of the cluster. */
export interface Needs {
  readonly kind: "read" | "replica read" | "write";
  readonly operations: readonly { readonly fields: Fields }[];
}

interface Lane {
  readonly share: Queue;
  /** Otherwise it also has calls to healthy shards. */
  readonly hasShards: boolean;
  /** Without known shards, only calls with these fingerprints are limited: such a call has been closed. */
  readonly closed: Set<number>;
  /** Undefined once two keys have stalled. One alone may just be held by a transaction. */
  onlyKey: string | undefined;
  used: Stopwatch;
}

const firstKey = ({ operations }: Needs): string => toBinary(operations[0]?.fields.key ?? "");

/** NaN stands for a prefix. A lease's id begins with its slot. */
function slotsOf({ operations }: Needs): number[] {
  return operations.flatMap(({ fields: { key, lease } }) => [key?.length ? slotOf(key) : NaN, ...(lease ? [parseInt(lease)] : [])]);
}

/** The slot, if the call needs only one. There are no more fingerprints than slots. */
function fingerprintOf(needs: Needs): number {
  return [...new Set(slotsOf(needs))].reduce((all, slot) => all ^ slot, 0);
}

export class Lanes {
  readonly #limited = new Map<string, Lane>();
  #shards: { name: string; slots: [number, number][] }[] = [];
  #reading: { done: Promise<void>; since: Stopwatch; validMs: number } | undefined;

  /** `readTopology` gives the JSON of /v1/topology, or rejects. */
  constructor(private readonly shareSize: number, private readonly readTopology: (route: Route) => Promise<unknown>) {}

  get hasLimits(): boolean {
    return this.#limited.size > 0;
  }

  /** The call's lane, if that is limited. */
  find(needs: Needs): Lane | undefined {
    for (const [name, { used, share }] of this.#limited) if (used.elapsedMs > UNUSED_MS && !share.hasWaiters) this.#lift(name);
    const lane = this.#limited.size > 0 ? this.#limited.get(this.#nameOf(needs)) : undefined;
    if (lane?.hasShards) lane.used = new Stopwatch();
    else if (!lane?.closed.has(fingerprintOf(needs))) return undefined;
    return lane.onlyKey === undefined || lane.onlyKey === firstKey(needs) ? lane : undefined;
  }

  /** Limits the lane of a call that is late while others wait, or of a closed write. Only the latter needs no known shards. */
  async limit(needs: Needs, route: Route, cause: "late" | "closed"): Promise<void> {
    await this.#learnShards(route);
    const [name, key, used] = [this.#nameOf(needs), firstKey(needs), new Stopwatch()];
    const lane = this.#limited.get(name) ??
      { share: new Queue(this.shareSize), hasShards: name !== needs.kind, closed: new Set<number>(), onlyKey: key };
    if (!lane.hasShards && cause === "closed") lane.closed.add(fingerprintOf(needs));
    if (lane.hasShards || cause === "closed") this.#limited.set(name, { ...lane, used, onlyKey: lane.onlyKey === key ? key : undefined });
  }

  noteSuccess(needs: Needs): void {
    if (this.#limited.size > 0) this.#lift(this.#nameOf(needs));
  }

  #lift(name: string): void {
    this.#limited.get(name)?.share.open();
    this.#limited.delete(name);
  }

  /** Only the kind, if a shard is unknown. */
  #nameOf(needs: Needs): string {
    const shards = slotsOf(needs).map((slot) => this.#shards.find(({ slots }) => slots.some(([first, last]) => first <= slot && slot <= last))?.name);
    return shards.includes(undefined) ? needs.kind : [needs.kind, ...new Set(shards.sort())].join();
  }

  /** Never rejects. */
  #learnShards(route: Route): Promise<void> {
    if (this.#reading && this.#reading.since.elapsedMs < this.#reading.validMs) return this.#reading.done;
    const read = async (): Promise<void> => {
      const { shards } = (await this.readTopology(route)) as { shards: { name: string; slots: [number, number][] }[] };
      this.#shards = shards.map(({ name, slots }) => ({ name, slots: slots.map(([first, last]) => [first, last]) })); // throws for other JSON
      this.#lift("write");
      reading.validMs = TOPOLOGY_VALID_MS;
    };
    const reading = { done: read().catch(() => undefined), since: new Stopwatch(), validMs: TOPOLOGY_RETRY_MS };
    this.#reading = reading;
    return reading.done;
  }
}
