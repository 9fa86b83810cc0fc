// Which shard has a key. It decides only which writes share a batch, so it may be a few seconds old.
import type { Bytes } from "../bytes.js";
import type { Layout, RecentLayout } from "../cluster_check.js";
import { TOPOLOGY_RETRY_MS, TOPOLOGY_VALID_MS } from "../lanes.js";
import type { Nodes } from "../nodes.js";
import { slotOf } from "../slots.js";
import { Stopwatch } from "../time.js";

/** Gives a number that is equal for the keys of one shard, or -1 if the key's shard is unknown. REQUIRES: the key is not empty. */
type ShardFinder = (key: Bytes) => number;

function finderOf({ shards }: Layout): ShardFinder | undefined {
  if (!Array.isArray(shards)) return undefined;
  if (shards.length === 1) return () => 0;
  return (key) => {
    const slot = slotOf(key);
    return shards.findIndex(({ slots }) => slots?.some((range) => range[0] <= slot && slot <= range[1]));
  };
}

export class ShardMap {
  #read: RecentLayout | undefined;
  #lastReading: Stopwatch | undefined;

  /** REQUIRES: the client has one route. */
  constructor(private readonly nodes: Nodes) {}

  /** Undefined while the shards are unknown. It never waits for the topology, and reads it only for the calls that follow. */
  finder(): ShardFinder | undefined {
    const { checkedLayout } = this.nodes;
    if (checkedLayout && checkedLayout.since.elapsedMs < TOPOLOGY_VALID_MS) return finderOf(checkedLayout.layout);
    if ((this.#lastReading?.elapsedMs ?? Infinity) >= TOPOLOGY_VALID_MS) this.#readTopology().catch(() => undefined);
    // The last one lasts until the next has arrived.
    return this.#read && this.#read.since.elapsedMs < TOPOLOGY_VALID_MS + TOPOLOGY_RETRY_MS ? finderOf(this.#read.layout) : undefined;
  }

  /** Without TLS, the cluster check of the next request does that. */
  async #readTopology(): Promise<void> {
    const since = (this.#lastReading = new Stopwatch());
    const route = await this.nodes.route(undefined);
    if (route.urls.every((url) => url.startsWith("http:"))) return;
    const layout = (await this.nodes.topology(route)) as Layout | undefined;
    if (layout?.shards) this.#read = { layout, since };
  }
}
