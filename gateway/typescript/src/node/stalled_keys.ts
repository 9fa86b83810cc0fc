// The keys whose writes stay out of batches: one has failed in a batch, and none has succeeded since.
// A transaction locks a key for as long as its home is down, and each batch with that key would last until its timeout.
import { MOST_CALLS } from "../batch.js";
import { toBinary } from "../bytes.js";
import type { Fields } from "../operations.js";

const nameOf = ({ key = "" }: Fields): string => (typeof key === "string" ? key : toBinary(key));

export class StalledKeys {
  /** A batch's worth for each shard, so that a dead shard's keys displace no others. The oldest comes first. */
  readonly #byShard = new Map<number, Set<string>>();

  has(shard: number, write: Fields): boolean {
    return this.#byShard.get(shard)?.has(nameOf(write)) ?? false;
  }

  add(shard: number, write: Fields): void {
    const names = (this.#byShard.get(shard) ?? new Set<string>()).add(nameOf(write));
    this.#byShard.set(shard, names);
    const [oldest = ""] = names;
    if (names.size > MOST_CALLS) names.delete(oldest);
  }

  delete(write: Fields): void {
    for (const names of this.#byShard.values()) names.delete(nameOf(write));
  }
}
