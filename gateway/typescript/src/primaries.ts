// Which node is the primary of a slot. Any other node forwards a request, so a stale answer costs time and never a result.
import type { Needs } from "./lanes.js";
import { isWrite } from "./operations.js";
import { slotOf } from "./slots.js";

/** The part of /v1/topology that says where to send calls. */
export interface Layout {
  /** Whether the node that has answered serves the stream. */
  stream?: boolean;
  version?: number;
  nodes?: { name: string; http?: string }[];
  shards?: { primary?: string; slots?: [number, number][] }[];
}

interface Range {
  readonly first: number;
  readonly last: number;
  /** The primary's address as an http and an https URL. */
  readonly urls: readonly string[];
}

/** In the form of the client's own URLs, which lack a default port. */
function urlsOf(address: string | undefined): string[] {
  return address === undefined ? [] : [`http://${address.replace(/:80$/, "")}`, `https://${address.replace(/:443$/, "")}`];
}

export class Primaries {
  /** Ascending. */
  readonly #ranges: Range[];
  readonly #hasOnePrimary: boolean;

  constructor(readonly layout: Layout = {}) {
    const { nodes = [], shards = [] } = layout;
    this.#ranges = shards.flatMap(({ primary, slots = [] }) => {
      const urls = urlsOf(nodes.find(({ name }) => name === primary)?.http);
      return slots.map(([first, last]) => ({ first, last, urls }));
    }).sort((a, b) => a.first - b.first);
    this.#hasOnePrimary = this.#ranges.every(({ urls }) => urls[0] === this.#ranges[0]?.urls[0]);
  }

  /** The one of `urls` that is the slot's primary, if there is one. */
  ofSlot(slot: number, urls: readonly string[]): string | undefined {
    let low = 0;
    let high = this.#ranges.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#ranges[middle] as Range).last < slot) low = middle + 1;
      else high = middle;
    }
    for (const url of urls) if (this.#ranges[low]?.urls.includes(url)) return url;
    return undefined;
  }

  /** The same for the first write, or else the first read. A replica read needs no primary. */
  ofOperations({ kind, operations }: Needs, urls: readonly string[]): string | undefined {
    const fields = (kind === "write" ? operations.find(isWrite) : operations[0])?.fields;
    const key = fields?.key ?? fields?.prefix;
    if (kind === "replica read" || urls.length === 1 || !key?.length) return undefined;
    return this.ofSlot(this.#hasOnePrimary ? 0 : slotOf(key), urls);
  }
}
