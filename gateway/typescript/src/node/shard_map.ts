// Which shard has a key. It decides only which writes share a batch, so it may be a few seconds old.
import type { Bytes } from "../bytes.js";
import type { Nodes } from "../nodes.js";
import type { Layout } from "../primaries.js";
import { slotOf } from "../slots.js";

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
  constructor(private readonly nodes: Nodes) {}

  /** Undefined while the shards are unknown. */
  finder(): ShardFinder | undefined {
    return finderOf(this.nodes.layout);
  }
}
