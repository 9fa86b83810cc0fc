// What the client knows about a node that has not answered since it came under suspicion, and how fast that node may be asked.
import type { DistriKVError } from "./errors.js";
import { sleep, Stopwatch } from "./time.js";

/** After so many failed or abandoned requests, a node gets one per TRIAL_INTERVAL_MS, however many calls need it. */
const FREE_FAILURES = 16;
const TRIAL_INTERVAL_MS = 50;

export class Health {
  /** "suspect": a probe will decide. "poor": it is alive, but another node serves better. "down": it has failed, or ignored a probe. */
  state: "suspect" | "poor" | "down" = "suspect";
  /** The time since it failed or was probed. */
  since = new Stopwatch();
  failures = 0;
  error: DistriKVError | undefined;
  readonly #recentTrials = new Set<boolean>();

  /** Whether a request may go to the node now. Urgent ones do not compete with the others. */
  admits(isUrgent: boolean): boolean {
    if (this.failures < FREE_FAILURES) return true;
    if (this.#recentTrials.has(isUrgent)) return false;
    this.#recentTrials.add(isUrgent);
    void sleep(TRIAL_INTERVAL_MS, undefined).then(() => this.#recentTrials.delete(isUrgent));
    return true;
  }
}
