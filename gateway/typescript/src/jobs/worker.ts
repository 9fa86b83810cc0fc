// The worker loop. Each slot is free, promised to a request, or has a job. A job arrives, runs, and is then finished or returned.
// One take waits for the free slots. Beside it, each finish asks for the jobs that replace its own.
import { DistriKVError, InternalError, JobLost, PermanentError, UnknownOutcome } from "../errors.js";
import { RETRY_MS } from "../lease.js";
import { afterThisTurn, onAbort, startTimer, unlessAborted } from "../time.js";
import { stretched } from "../wait.js";
import { jobLost } from "./batch.js";
import { bound, isolated } from "./context.js";
import { Exchange, MOST_JOBS } from "./exchange.js";
import { Holds } from "./holds.js";
import { givingBack, type Job, type Return, settingAside, snoozing, type Taker } from "./job.js";
import { growingDelayMs, type WorkSettings } from "./job_options.js";
import { Outages } from "./outages.js";
import { type Ending, type Handler, Run, STUCK_MS } from "./run.js";

/** A frozen node is noticed only when its answer is due. But a commit must end within this and 2 s more, or its jobs lose a try. */
const WAIT_MS = 3000;
/** To give back the jobs of handlers that ignore the end of the grace period. */
const LAST_REQUEST_MS = 1000;
/** Further finishes gather until one of these requests ends, and then share the next. */
const MOST_OPEN_FINISHES = 4;
/** Handlers that compute are started for this long, before the jobs that they have done are finished. */
const STARTING_MS = 5;

export class Worker {
  readonly #exchange: Exchange;
  readonly #outages: Outages;
  readonly #holds: Holds;
  readonly #stop = new AbortController();
  /** Ends the open requests soon after the grace period, because the supervisor's SIGKILL follows. */
  readonly #end = new AbortController();
  #free: number;
  /** Taken, and not started yet. */
  readonly #arrived: Job[] = [];
  readonly #running = new Set<Run>();
  /** Done, and in no request yet. */
  readonly #done: Job[] = [];
  #openFinishes = 0;
  #isTaking = false;
  /** False once the grace period has ended, or the handler has proved useless. */
  #startsHandlers = true;
  #stopGraceTimer: (() => void) | undefined;
  /** The error that ends the loop. */
  #failure: { error: unknown } | undefined;
  #wake = (): void => undefined;

  constructor(private readonly taker: Taker, private readonly handler: Handler, private readonly settings: WorkSettings) {
    this.#free = settings.concurrency;
    this.#exchange = new Exchange(taker, settings.tries);
    this.#holds = new Holds(settings.holdMs, (job, signal) => this.#extend(job, signal), () => { this.#wake(); });
    this.#outages = new Outages(this.#stop.signal, {
      onOutage: (error) => { this.#report(error, undefined); },
      onRecovery: (ms) => { console.error(`distrikv: queue ${taker.queue}: the outage has ended after about ${(ms / 1000).toFixed()} s`); },
    });
  }

  async run(): Promise<void> {
    const forgetSignal = onAbort(this.settings.signal, bound(() => { this.#beginStop(); }));
    this.taker.nodes.openWaits++;
    for (;;) {
      await this.#startHandlers();
      this.#sendRequests();
      if (this.#stop.signal.aborted && this.#free === this.settings.concurrency) break;
      if (this.#arrived.length === 0 || this.#holds.areBehind()) await new Promise<void>((resolve) => (this.#wake = resolve));
      await new Promise<void>(afterThisTurn); // so the jobs that end in one turn share a request
      this.#holds.beginTurn();
    }
    this.taker.nodes.openWaits--;
    forgetSignal();
    this.#stopGraceTimer?.();
    this.#holds.close();
    if (this.#failure) throw this.#failure.error;
  }

  /** A handler that goes on gets the rest of the turn, because it may block the event loop after its first `await`. */
  async #startHandlers(): Promise<void> {
    const until = performance.now() + STARTING_MS;
    while (this.#arrived.length > 0 && performance.now() < until && !this.#holds.areBehind()) {
      const job = this.#arrived.shift() as Job;
      if (!this.#startsHandlers) {
        void this.#return(job, snoozing(0));
        continue;
      }
      const run = new Run(job, this.#onEnd);
      this.#running.add(run);
      if (this.#stop.signal.aborted) job.noteStop(this.#stop.signal.reason as Error);
      void run.start(this.handler, this.settings.timeLimitMs);
      await Promise.resolve();
      if (!run.hasEnded) await new Promise<void>(afterThisTurn);
    }
  }

  #sendRequests(): void {
    while (this.#done.length > 0 && this.#openFinishes < MOST_OPEN_FINISHES) void this.#finishAndTake(this.#done.splice(0, MOST_JOBS));
    if (this.#free > 0 && !this.#isTaking && this.#mayTake()) void this.#take();
  }

  #mayTake(): boolean {
    return !this.#stop.signal.aborted && !this.#holds.areBehind() && !this.#holds.mayHaveEnded;
  }

  async #take(): Promise<void> {
    const [slots, waitMs] = [Math.min(this.#free, MOST_JOBS), this.#waitMs()];
    this.#free -= slots;
    this.#isTaking = true;
    // A node does not take an early close for the worker's leaving, and the jobs of a lost answer stay held. So a new take gets a moment.
    const [withdrawal, withdrawAt] = [new AbortController(), performance.now() + RETRY_MS];
    const { signal } = withdrawal;
    let stopTimer: (() => void) | undefined;
    const forgetStop = onAbort(this.#stop.signal, () => {
      stopTimer = startTimer(() => { withdrawal.abort(); }, Math.max(0, withdrawAt - performance.now()));
    });
    let jobs: Job[] = [];
    try {
      ({ jobs } = await this.#outages.outlast((options, hasFailed) => this.#exchange.send([], slots, options, hasFailed() ? 0 : waitMs),
        { signal, waitMs, onFailure: () => { if (this.#holds.mayHaveEnded) withdrawal.abort(); } }));
    } catch (error) {
      if (!this.#stop.signal.aborted && !signal.aborted) this.#fail(error);
    }
    forgetStop();
    stopTimer?.();
    this.#isTaking = false;
    // The jobs of a take that was withdrawn may have been added well after the stop.
    const late = signal.aborted ? jobs.splice(0) : [];
    for (const job of late) void this.#return(job, snoozing(0));
    this.#receive(jobs, slots - late.length);
  }

  #waitMs(): number {
    const { nodes, holdMs } = this.taker;
    if (!nodes.hasQueues) return 0; // so the client learns at once that the routes are served
    // If handlers block the event loop, the take must end before their holds do, or it would get their jobs.
    return Math.min(stretched(nodes, WAIT_MS), this.#free < this.settings.concurrency ? holdMs / 2 : Infinity);
  }

  async #finishAndTake(done: Job[]): Promise<void> {
    const slots = Math.min(done.length + this.#free, MOST_JOBS);
    this.#free -= slots - done.length;
    this.#openFinishes++;
    let jobs: Job[] = [];
    try {
      jobs = await this.#outages.outlast(async (options, hasFailed) => {
        const answer = await this.#exchange.send(done, this.#mayTake() && !hasFailed() ? slots : 0, options);
        for (const [at, status] of answer.finished.entries()) {
          if (status === 204 || (status === 412 && hasFailed())) continue; // an earlier attempt may have finished it
          this.#report(status === 412 ? jobLost() : new InternalError(`the job's finish got the status ${String(status)}`), done[at]);
        }
        return answer.jobs;
      }, { signal: this.#end.signal });
    } catch (error) {
      for (const job of done) this.#report(error, job);
      if (!this.#stop.signal.aborted) this.#fail(error);
    }
    for (const job of done) this.#holds.remove(job);
    this.#openFinishes--;
    this.#receive(jobs, slots);
  }

  /** Ends a request to which `slots` were promised. */
  #receive(jobs: Job[], slots: number): void {
    this.#free += slots - jobs.length;
    this.#arrived.push(...jobs);
    this.#holds.add(jobs);
    this.#wake();
  }

  readonly #onEnd = (run: Run, ending: Ending): void => {
    const { job } = run;
    this.#running.delete(run);
    const request = this.#judge(job, ending);
    // The handler may have settled the job without awaiting that.
    const settle = (): void => { this.#settle(job, request); };
    if (job.endings) void unlessAborted(job.endings, this.#end.signal).then(settle, settle);
    else settle();
  };

  /** Reports a failure, and returns the request that follows from it. Undefined if the job is done. */
  #judge(job: Job, ending: Ending): Return | undefined {
    if (ending.kind === "returned") return undefined;
    const { kind, error } = ending;
    if (kind === "lazy") this.#startsHandlers = false;
    if (kind === "lazy" || kind === "stuck") this.#fail(error);
    if (kind === "lazy" || kind === "dismissed") return snoozing(0);
    const { aborted: isStopping, reason } = this.#stop.signal as { aborted: boolean; reason: unknown };
    const obeysStop = isStopping && (error === reason || (error as Partial<Error> | null | undefined)?.cause === reason);
    if (!obeysStop && !(kind === "late" && job.isSettled)) this.#report(error, job);
    if (error instanceof PermanentError) return settingAside(error);
    if (kind === "threw" && isStopping) return snoozing(0);
    if (job.attempt >= this.settings.tries) return settingAside(error);
    try {
      return givingBack(isolated(this.settings.retryDelayMs, job, error), error);
    } catch (fault) {
      this.#report(fault, job);
      return givingBack(growingDelayMs(job), error);
    }
  }

  #settle(job: Job, request: Return | undefined): void {
    if (job.isSettled) this.#release(job);
    else if (request) void this.#return(job, request);
    else if (this.#done.push(job) === 1) this.#wake();
  }

  async #return(job: Job, request: Return): Promise<void> {
    try {
      await this.#outages.outlast((options) => job.return(request, options), { signal: this.#end.signal });
    } catch (error) {
      if (!(error instanceof JobLost)) this.#report(error, job);
    }
    this.#release(job);
  }

  #release(job: Job): void {
    this.#holds.remove(job);
    this.#free++;
    this.#wake();
  }

  async #extend(job: Job, signal: AbortSignal): Promise<boolean> {
    // An attempt gets a quarter of this, so a silent node leaves time to extend at another.
    const timeoutMs = Math.min(this.taker.nodes.timeoutMs, this.settings.holdMs);
    try {
      await this.#outages.outlast((options) => job.renew({ ...options, timeoutMs }), { signal });
      return true;
    } catch (error) {
      return !(error instanceof JobLost);
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#beginStop();
  }

  #beginStop(): void {
    if (this.#stop.signal.aborted) return;
    const reason = new DOMException("the worker is stopping", "AbortError");
    this.#stop.abort(reason);
    for (const { job } of this.#running) job.noteStop(reason);
    if (this.settings.gracePeriodMs < Infinity) {
      this.#stopGraceTimer = startTimer(() => {
        this.#startsHandlers = false;
        for (const run of this.#running) run.dismiss();
        this.#stopGraceTimer = startTimer(() => {
          this.#end.abort(new UnknownOutcome("the worker has stopped before a node has answered, so the job may run again"));
        }, STUCK_MS + LAST_REQUEST_MS);
      }, this.settings.gracePeriodMs);
    }
    this.#wake();
  }

  #report(error: unknown, job: Job | undefined): void {
    const log = (logged: unknown): void => {
      console.error("%s", `distrikv: queue ${this.taker.queue}${job ? `, job ${job.id}, try ${String(job.attempt)}` : ""}:`, logged);
    };
    // An outage's stack would say nothing.
    const { onError = (): void => { log(!job && error instanceof DistriKVError ? error.message : error); } } = this.settings;
    new Promise((resolve) => { resolve(isolated(onError, error, job)); }).catch(log);
  }
}
