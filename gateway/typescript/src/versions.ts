// Versions and sessions. Their numbers have 64 bits, so they stay text or become bigints.

/** A record's version, "EPOCH-SEQ", or a prefix's ETag. Compare with === or compareVersions(). */
export type Version = string;

/** Negative if `a` is older than `b`, zero if they are equal, otherwise positive. For versions of one key. */
export function compareVersions(a: Version, b: Version): number {
  const rank = (version: Version): bigint => checkedVersion(version).split("-").reduce((high, low) => (high << 64n) + BigInt(low), 0n);
  return Math.sign(Number(rank(a) - rank(b)));
}

export function checkedVersion(given: unknown): Version {
  if (typeof given === "string" && /^\d+-\d+$/.test(given)) return given;
  throw new TypeError(`a version must look like "7-1042", not ${String(given)}`);
}

export function toEtag(version: Version): string {
  return `"${checkedVersion(version)}"`;
}

/** A proxy that compresses makes the ETag weak. */
export function fromEtag(etag: string | null | undefined): Version {
  if (etag && /^"\d+-\d+"$/.test(etag)) return etag.slice(1, -1);
  return checkedVersion(etag?.replace(/^W\/|"/g, ""));
}

/** Pass one session to related calls. Replica reads then see its writes, and never go back in time. */
export class Session {
  #topology = 0n;
  readonly #seen = new Map<string, Version>();

  /** `token` is the toString() of a session, possibly from another process. */
  constructor(token = "new") {
    this.merge(token);
  }

  /** Advances to what either has seen, so replies may arrive in any order. */
  merge(token: string): void {
    if (token === "new") return;
    if (!/^\d+;(\d+:\d+-\d+(,\d+:\d+-\d+)*)?$/.test(token)) throw new TypeError(`invalid session token: ${token}`);
    const topology = BigInt(token.slice(0, token.indexOf(";")));
    if (topology > this.#topology) this.#topology = topology;
    for (const [, shard = "", version = ""] of token.matchAll(/(\d+):([\d-]+)/g)) {
      if (compareVersions(version, this.#seen.get(shard) ?? "0-0") > 0) this.#seen.set(shard, version);
    }
  }

  toString(): string {
    if (this.#topology === 0n && this.#seen.size === 0) return "new";
    const shards = [...this.#seen].sort(([a], [b]) => Number(a) - Number(b));
    return `${String(this.#topology)};${shards.map((pair) => pair.join(":")).join(",")}`;
  }
}
