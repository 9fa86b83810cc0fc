// Chooses nodes in turn. One that has failed is left out until it answers a probe, so a silent machine delays calls only once.
// A request that gets no answer proves nothing, because its shard may be down or its caller impatient. It only starts a probe.
import type { Attempts } from "./attempts.js";
import type { Background } from "./background.js";
import { type DistriKVError, Unavailable } from "./errors.js";
import { Silence } from "./silence.js";
import { sleep, Stopwatch } from "./time.js";

/** From a failure to the first probe, and between probes. */
const PROBE_INTERVAL_MS = 10_000;
/** The same while all nodes are avoided, or one refuses a call. That one may be cut off, so that only an avoided node can serve. */
const URGENT_PROBE_INTERVAL_MS = 1000;
/** A node that ignores a probe for this long is down. A later answer still counts. */
const PROBE_PATIENCE_MS = 1000;
/** A node that has answered a probe is above suspicion for this long, which limits the rate of probes. */
const CLEARED_MS = 250;
/** After so many failed or abandoned requests, a node gets one per TRIAL_INTERVAL_MS, however many calls need it. */
const FREE_FAILURES = 16;
const TRIAL_INTERVAL_MS = 50;
const RANKS = { sound: 0, suspect: 1, poor: 2, down: 3 };

interface Health {
  /** "suspect": a probe will decide. "poor": it is alive, but another node serves better. "down": it has failed, or ignored a probe. */
  state: "suspect" | "poor" | "down";
  /** The time since it failed or was probed. */
  since: Stopwatch;
  failures: number;
  error?: DistriKVError;
  /** By urgency, so that urgent requests do not compete with the others. */
  readonly recentTrials: Set<boolean>;
}

export class Rotation {
  readonly #avoided = new Map<string, Health>();
  readonly #probes = new Map<string, AbortController>();
  readonly #cleared = new Map<string, Stopwatch>();
  #turn = Math.floor(Math.random() * 1024);

  /** `answers` probes a node, and never rejects. `onSilent` is called when a node has ignored a probe. */
  constructor(private readonly background: Background, private readonly answers: (node: string, signal: AbortSignal) => Promise<boolean>,
    private readonly onSilent: (node: string) => void) {}

  /** The node for a request: an avoided one only if no other is left. Without `preferred`, nodes take turns. REQUIRES: `all` is not empty. */
  choose(all: readonly string[], { asked, hasAnswer: wasRefused }: Attempts, preferred?: readonly string[]): string {
    if (this.#avoided.size === 0 && asked.size === 0) return preferred?.[0] ?? all[this.#turn++ % all.length] as string;
    const ranks = all.map((node) => RANKS[this.#avoided.get(node)?.state ?? "sound"]);
    const best = Math.min(...ranks);
    const choice = all.filter((_, index) => ranks[index] === best);
    this.#startDueProbes(all, wasRefused || best > RANKS.suspect);
    // Concurrent calls advance the turn too, so by itself it could send every attempt of one call to the same silent node.
    const fresh = choice.filter((node) => !asked.has(node));
    if (fresh.length === 0) return [...asked].find((node) => choice.includes(node)) as string;
    return preferred?.find((node) => fresh.includes(node)) ?? fresh[this.#turn++ % fresh.length] as string;
  }

  /** The node for a first attempt, unless that is avoided. It changes nothing: call advance() after the attempt has started. */
  peek(all: readonly string[], preferred: string | undefined): string | undefined {
    const node = preferred ?? all[this.#turn % all.length];
    return node === undefined || this.#avoided.has(node) ? undefined : node;
  }

  advance(): void {
    this.#turn++;
  }

  /** Throws Unavailable if the node keeps failing, and another call has just tried it. */
  admit(node: string, isUrgent: boolean): void {
    const health = this.#avoided.get(node);
    if (!health || health.failures < FREE_FAILURES) return;
    const { recentTrials, error } = health;
    if (recentTrials.has(isUrgent)) throw new Unavailable(error?.message ?? `no reply from ${node}: timed out`, { cause: error?.cause });
    recentTrials.add(isUrgent);
    void sleep(TRIAL_INTERVAL_MS, undefined).then(() => recentTrials.delete(isUrgent));
  }

  isDown(node: string): boolean {
    return this.#avoided.get(node)?.state === "down";
  }

  /** A request is late or was abandoned. */
  suspect(node: string): void {
    for (const [other, since] of this.#cleared) if (since.elapsedMs >= CLEARED_MS) this.#cleared.delete(other);
    if (this.#cleared.has(node)) return;
    const health = this.#healthOf(node);
    health.failures++;
    if (health.state !== "down" && !this.#probes.has(node)) void this.#probe(node, health);
  }

  /** The node is alive, but could not serve. */
  demote(node: string): void {
    if (this.isDown(node)) return;
    Object.assign(this.#healthOf(node), { state: "poor", since: new Stopwatch() });
  }

  /** A connection has failed, or the node belongs to another cluster. */
  fail(node: string, error: DistriKVError): void {
    Object.assign(this.#healthOf(node), { state: "down", since: new Stopwatch(), error }).failures++;
  }

  restore(node: string): void {
    this.#avoided.delete(node);
  }

  #healthOf(node: string): Health {
    const health = this.#avoided.get(node) ?? { state: "suspect", since: new Stopwatch(), failures: 0, recentTrials: new Set() };
    this.#avoided.set(node, health);
    return health;
  }

  #startDueProbes(all: readonly string[], isUrgent: boolean): void {
    for (const [node, health] of this.#avoided) {
      if (health.since.elapsedMs < this.#probeIntervalMs(node, health, isUrgent)) continue;
      if (all.includes(node)) void this.#probe(node, health);
      else this.#avoided.delete(node);
    }
  }

  #probeIntervalMs(node: string, { state }: Health, isUrgent: boolean): number {
    const isProbed = this.#probes.has(node);
    // A suspect's probe may have ended while the client was idle. Behind a load balancer, an old one may be stuck at a frozen node.
    if (state === "suspect") return isProbed ? 2 * PROBE_PATIENCE_MS : 0;
    return isUrgent && !isProbed ? URGENT_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS;
  }

  async #probe(node: string, health: Health): Promise<void> {
    const since = (health.since = new Stopwatch());
    this.#probes.get(node)?.abort();
    const probe = new AbortController();
    this.#probes.set(node, probe);
    const silence = new Silence(PROBE_PATIENCE_MS, () => {
      if (this.#avoided.get(node) !== health) return;
      health.state = "down";
      this.onSilent(node);
    });
    // A suspect that closes the connection is not silent. It may be a proxy without this route, and otherwise the next call fails at once.
    const isAlive = (await this.background.run(probe, this.answers(node, probe.signal))) || (health.state === "suspect" && !probe.signal.aborted);
    silence.stop();
    const latest = this.#avoided.get(node);
    if (isAlive && (latest?.state !== "poor" || latest.since === since)) this.restore(node);
    if (isAlive) this.#cleared.set(node, new Stopwatch());
    if (this.#probes.get(node) === probe) this.#probes.delete(node);
  }
}
