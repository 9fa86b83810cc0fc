// Tells a cluster from others, including those started from the same topology file. topology/lineage.cpp explains the rules.

/** The part of /v1/topology that identifies its cluster. */
export interface Lineage {
  id: string;
  version: number;
  /** Tells a copy of the cluster from its original. Missing until the nodes start with --new-hosts. */
  site?: string;
  /** `since` is the version that made it a keeper's. Missing if the node's release reports none. */
  keeper_folders?: { id: string; since: number }[];
}

const REGISTER_RESTART_GAP = 500_000;
const RAISE_GAP = 100_000_000;
const FIRST_RAISED_VERSION = 1_577_836_800_000_000;
const RESTART_STEP = 1_000_000;
const RAISED_RESTART_SLACK = 1000;

function mayBeRestart(olderVersion: number, gap: number): boolean {
  const isNearStep = (gap + RAISED_RESTART_SLACK) % RESTART_STEP <= 2 * RAISED_RESTART_SLACK;
  return gap >= REGISTER_RESTART_GAP && gap < RAISE_GAP && (olderVersion < FIRST_RAISED_VERSION || isNearStep);
}

function whyNotMember(other: Lineage, known: Lineage): string | undefined {
  const [foreign, notJoined] = ["belongs to another cluster", "has not joined this client's cluster"];
  if (other.id !== known.id) return foreign;
  if (other.site !== known.site) return `${foreign}, or to this one after a start with --new-hosts`;
  const [theirs, ours] = [other.keeper_folders, known.keeper_folders];
  if (!theirs || !ours?.length || theirs.some((their) => ours.some(({ id }) => id === their.id))) return undefined;
  if (theirs.length === 0) return notJoined;
  const isNewer = other.version > known.version;
  const olderVersion = Math.min(other.version, known.version);
  const reachesBack = (isNewer ? theirs : ours).some(({ since }) => since <= olderVersion);
  if (reachesBack && !mayBeRestart(olderVersion, Math.abs(other.version - known.version))) return foreign;
  return isNewer ? undefined : notJoined;
}

/** The cluster that a client first reached. */
export class KnownCluster {
  #newest: Lineage | undefined;

  /** Undefined if a node that reports this lineage is a member. Otherwise the end of a sentence about that node. */
  admit(reported: Lineage): string | undefined {
    const known = this.#newest ?? reported;
    const refusal = whyNotMember(reported, known);
    const isBetter = !known.keeper_folders?.length || (reported.keeper_folders !== undefined && reported.version > known.version);
    this.#newest = refusal === undefined && isBetter ? reported : known;
    return refusal;
  }
}
