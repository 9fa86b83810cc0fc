// Keeps the calls of a shard that does not answer from taking all turns: a few go on, and the others wait for its first answer.
// The client learns the shards only once late calls delay others. They decide only who waits, so they may be stale or unknown.
import { toBinary } from "./bytes.js";
import type { Route } from "./nodes.js";
import type { Fields } from "./operations.js";
import { Queue } from "./queue.js";
import { slotOf } from "./slots.js";
import { Stopwatch } from "./time.js";

/** Of the client's turns, for each shard that does not answer. */
const SHARE = 0.25;
const TOPOLOGY_VALID_MS = 10_000;
const TOPOLOGY_RETRY_MS = 1000;
/** An outage that no call meets for this long is forgotten, so that keys need no hash. */
const UNUSED_MS = 15_000;

/** What a request needs of the primaries. */
export type Needs = readonly { readonly fields: Fields }[];

interface ShardJson {
  name: string;
  slots: [number, number][];
}

interface Outage {
  readonly queue: Queue;
  /** Undefined once two keys were late. One alone may just be held by a transaction. */
  onlyKey: string | undefined;
  used: Stopwatch;
}

const firstKey = (needs: Needs): string => toBinary(needs[0]?.fields.key ?? "");

export class Outages {
  readonly #byShard = new Map<string, Outage>();
  #ranges: { first: number; last: number; shard: string }[] = [];
  #reading: { done: Promise<void>; since: Stopwatch; validMs: number } | undefined;

  /** `readTopology` gives the JSON of /v1/topology, or rejects. */
  constructor(private readonly turnCount: number, private readonly readTopology: (route: Route) => Promise<unknown>) {}

  /** The queue that a call must pass, if it needs only one shard and that does not answer. It opens with the first answer. */
  queueFor(needs: Needs | undefined): Queue | undefined {
    if (this.#byShard.size === 0 || !needs) return undefined;
    for (const [shard, { used }] of this.#byShard) if (used.elapsedMs > UNUSED_MS) this.#byShard.delete(shard);
    const outage = this.#byShard.get(this.#shardOf(needs));
    if (!outage || (outage.onlyKey !== undefined && outage.onlyKey !== firstKey(needs))) return undefined;
    outage.used = new Stopwatch();
    return outage.queue;
  }

  /** A call on this route is late, while others wait for a turn. */
  async noteLate(needs: Needs, route: Route): Promise<void> {
    await this.#learnShards(route);
    const shard = this.#shardOf(needs);
    const outage = this.#byShard.get(shard);
    if (outage) {
      if (outage.onlyKey !== firstKey(needs)) outage.onlyKey = undefined;
      outage.used = new Stopwatch();
    } else if (shard) {
      this.#byShard.set(shard, { queue: new Queue(Math.ceil(SHARE * this.turnCount)), onlyKey: firstKey(needs), used: new Stopwatch() });
    }
  }

  noteAnswer(needs: Needs | undefined): void {
    if (this.#byShard.size === 0 || !needs) return;
    const shard = this.#shardOf(needs);
    this.#byShard.get(shard)?.queue.open();
    this.#byShard.delete(shard);
  }

  /** Empty if it is unknown, or there may be several. */
  #shardOf(needs: Needs): string {
    let shared = "";
    for (const { fields: { key } } of needs) {
      const slot = key?.length ? slotOf(key) : -1;
      const shard = this.#ranges.find(({ first, last }) => first <= slot && slot <= last)?.shard;
      if (!shard || (shared && shard !== shared)) return "";
      shared = shard;
    }
    return shared;
  }

  #learnShards(route: Route): Promise<void> {
    if (this.#reading && this.#reading.since.elapsedMs < this.#reading.validMs) return this.#reading.done;
    const read = async (): Promise<void> => {
      const { shards } = (await this.readTopology(route)) as { shards: ShardJson[] };
      // With one shard, every call needs it.
      this.#ranges = shards.length > 1 ? shards.flatMap(({ name, slots }) => slots.map(([first, last]) => ({ first, last, shard: name }))) : [];
      reading.validMs = TOPOLOGY_VALID_MS;
    };
    const reading = { done: read().catch(() => undefined), since: new Stopwatch(), validMs: TOPOLOGY_RETRY_MS };
    this.#reading = reading;
    return reading.done;
  }
}
