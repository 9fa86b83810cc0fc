// Tells a cluster from others, including those started from the same topology file. topology/lineage.cpp explains the rules.
import { SiteChange } from "./site_change.js";

/** The part of /v1/topology that identifies its cluster. */
export interface Lineage {
  id: string;
  version: number;
  /** Tells a copy of the cluster from its original. Missing until the nodes start with --new-hosts. */
  site?: string | undefined;
  /** `since` is the version that made it a keeper's. Missing if the node's release reports none. */
  keeper_folders?: { id: string; since: number }[];
  nodes?: { http?: string }[];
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
  if (other.id !== known.id || other.site !== known.site) return foreign;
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
  #siteChange: SiteChange | undefined;

  /** `urls` gives the client's. */
  constructor(private readonly urls: () => readonly string[]) {}

  /** Undefined if a node that reports this lineage is a member. Otherwise the end of a sentence about that node. */
  admit(node: string, reported: Lineage): string | undefined {
    if (this.#followsToSite(node, reported)) this.#newest = reported;
    const known = this.#newest ?? reported;
    const refusal = whyNotMember(reported, known);
    const isBetter = !known.keeper_folders?.length || (reported.keeper_folders !== undefined && reported.version > known.version);
    this.#newest = refusal === undefined && isBetter ? reported : known;
    if (refusal === undefined) this.#siteChange = undefined;
    return refusal;
  }

  noteFailedCheck(node: string): void {
    this.#siteChange?.noteFailedCheck(node);
  }

  /** Never at the address of a member: the others may be running, at addresses that the client must not contact. */
  #followsToSite(node: string, reported: Lineage): boolean {
    const known = this.#newest;
    if (!known || reported.site === known.site || whyNotMember({ ...reported, site: known.site }, known) !== undefined) return false;
    this.#siteChange ??= new SiteChange();
    return !known.nodes?.some(({ http }) => http === new URL(node).host) && this.#siteChange.isDue(this.urls());
  }
}
