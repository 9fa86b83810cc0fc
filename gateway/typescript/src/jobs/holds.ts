// Extends the holds of a worker's jobs. One timer serves them all, and also shows when the program has blocked the event loop.
import { sleep, startTimer, withAnySignal } from "../time.js";
import type { Job } from "./job.js";

const EXTENSIONS_PER_HOLD = 3;
const BEATS_PER_HOLD = 20;

interface Hold {
  /** When it began or was last extended, by performance.now(). */
  since: number;
  /** Since then. They measure the time if a test's fake clock stands still. */
  beats: number;
  /** How many extensions are under way. After a block, a second one follows one that may be old. */
  open: number;
  end: AbortController | undefined;
}

export class Holds {
  readonly #holds = new Map<Job, Hold>();
  /** Their extension is still under way when the next one is due. */
  readonly #overdue = new Set<Hold>();
  readonly #beatMs: number;
  #stopTimer: (() => void) | undefined;
  /** A beat that has not come by then was held back. */
  #lateAt = Infinity;
  #isCatchingUp = false;
  #hasCaughtUp = false;

  /** `extend` never rejects, and returns false if the job needs no more extensions. */
  constructor(private readonly holdMs: number, private readonly extend: (job: Job, signal: AbortSignal) => Promise<boolean>,
    private readonly onCaughtUp: () => void) {
    this.#beatMs = holdMs / BEATS_PER_HOLD;
  }

  /**
   * True from a block of the event loop until all holds are extended. Meanwhile another handler could block it until they end,
   * and a take could return one of the worker's own jobs.
   */
  areBehind(): boolean {
    if (performance.now() > this.#lateAt) this.#beat();
    return this.#isCatchingUp;
  }

  /** The worker's first turn after a catch-up is never behind, because other code may block every turn of the event loop. */
  beginTurn(): void {
    if (this.#hasCaughtUp) this.#setTimer();
    this.#hasCaughtUp = false;
  }

  /** True while an extension is overdue, as in an outage. A take could then return one of the worker's own jobs. */
  get mayHaveEnded(): boolean {
    return this.#overdue.size > 0;
  }

  add(jobs: readonly Job[]): void {
    const since = performance.now();
    for (const job of jobs) this.#holds.set(job, { since, beats: 0, open: 0, end: undefined });
    if (this.#stopTimer === undefined) this.#setTimer();
  }

  remove(job: Job): void {
    this.#holds.get(job)?.end?.abort();
    this.#holds.delete(job);
  }

  /** REQUIRES: all jobs were removed. */
  close(): void {
    this.#stopTimer?.();
  }

  #setTimer(): void {
    this.#stopTimer?.();
    const isNeeded = this.#holds.size > 0;
    this.#stopTimer = isNeeded ? startTimer(() => { this.#beat(); }, this.#beatMs) : undefined;
    this.#lateAt = isNeeded ? performance.now() + 2 * this.#beatMs : Infinity;
  }

  #beat(): void {
    const now = performance.now();
    const wasBlocked = now > this.#lateAt;
    this.#setTimer();
    if (wasBlocked && !this.#isCatchingUp) void this.#catchUp();
    const intervalMs = this.holdMs / EXTENSIONS_PER_HOLD - this.#beatMs;
    for (const [job, hold] of this.#holds) {
      if (Math.max(now - hold.since, hold.beats++ * this.#beatMs) < intervalMs) continue;
      if (hold.open > 0) this.#overdue.add(hold);
      else void this.#extend(job, hold);
    }
  }

  /** The second round is for jobs whose take was answered during the block. An outage delays the worker only for a part of the hold. */
  async #catchUp(): Promise<void> {
    this.#isCatchingUp = true;
    const extendAll = (isDue: (job: Job) => boolean): Promise<unknown> =>
      Promise.all([...this.#holds].filter(([job, { open }]) => isDue(job) && open < 2).map(([job, hold]) => this.#extend(job, hold)));
    const first = new Set(this.#holds.keys());
    await withAnySignal([], async (signal, abort) => {
      void extendAll(() => true).then(() => extendAll((job) => !first.has(job))).then(abort);
      await sleep(this.holdMs / EXTENSIONS_PER_HOLD, signal);
    });
    this.#isCatchingUp = false;
    this.#hasCaughtUp = true;
    this.onCaughtUp();
  }

  async #extend(job: Job, hold: Hold): Promise<void> {
    hold.since = performance.now();
    hold.beats = 0;
    hold.open++;
    if (job.isSettled || !await this.extend(job, (hold.end ??= new AbortController()).signal)) this.remove(job);
    hold.open--;
    if (this.#overdue.delete(hold) && this.#overdue.size === 0) this.onCaughtUp();
  }
}
