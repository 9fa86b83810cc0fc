// Measuring time, pausing, and reacting to AbortSignals.

export class Stopwatch {
  readonly #monotonic = performance.now();
  readonly #wall = Date.now();

  /** Errs on the long side: the monotonic clock may stop while the machine sleeps, and the wall clock may be set back. */
  get elapsedMs(): number {
    return Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall);
  }
}

export function checkedMs(name: string, given: unknown, least: number, most = Infinity): number {
  if (typeof given === "number" && given >= least && given <= most) return given;
  const range = most === Infinity ? `at least ${String(least)}` : `from ${String(least)} to ${String(most)}`;
  const shown = typeof given === "string" ? `the string "${given}"` : String(given);
  throw new RangeError(`${name} must be a number of milliseconds, ${range}, not ${shown}`);
}

/** As the HTTP API takes it. */
export function durationText(ms: number): string {
  return `${String(Math.ceil(ms))}ms`;
}

/** One listener for each signal, because Node warns of a leak beyond ten. */
const reactions = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `react` once the signal is aborted, which may be now. Returns a function that cancels this. */
export function onAbort(signal: AbortSignal | undefined, react: () => void): () => void {
  if (signal?.aborted) react();
  if (!signal || signal.aborted) return () => undefined;
  const all = reactions.get(signal) ?? new Set();
  if (!reactions.has(signal)) {
    reactions.set(signal, all);
    signal.addEventListener("abort", () => { for (const one of all) one(); });
  }
  all.add(react);
  return () => all.delete(react);
}

/** An AbortController that is created only if its signal is used, because it costs more CPU time than a short job. */
export class LazyAbort {
  #controller: AbortController | undefined;
  #reason: Error | undefined;

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#reason ??= reason;
    this.#controller?.abort(reason);
  }
}

/**
 * Runs `work` with a signal that any of `signals` aborts, and that `abort` does later too.
 * AbortSignal.any() would leak: Node keeps a signal that has a listener for as long as its sources live.
 */
export async function withAnySignal<T>(signals: (AbortSignal | undefined)[],
  work: (signal: AbortSignal, abort: (reason?: unknown) => void) => Promise<T>): Promise<T> {
  const any = new AbortController();
  const cancels = signals.map((signal) => onAbort(signal, () => { any.abort(signal?.reason); }));
  try {
    return await work(any.signal, (reason) => { any.abort(reason); });
  } finally {
    for (const cancel of cancels) cancel();
  }
}

/** Rejects with the signal's reason as soon as it is aborted, although `work` goes on. */
export async function unlessAborted<T>(work: T | Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  const { promise: aborted, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
  const cancel = onAbort(signal, resolve);
  try {
    await Promise.race([work, aborted]);
  } finally {
    cancel();
  }
  signal?.throwIfAborted();
  return work;
}

/** A test may install fake timers later, and never advance them. It may also have installed them already, and remove them later. */
const { setTimeout: firstSetTimeout, clearTimeout: firstClearTimeout } = globalThis;

/** Use it in place of setTimeout(). It calls back once, by the fake clock or the real one. Returns a function that cancels it. */
export function startTimer(callback: () => void, ms: number): () => void {
  if (setTimeout === firstSetTimeout) {
    const only = setTimeout(callback, ms);
    return () => { firstClearTimeout(only); };
  }
  let isPending = true;
  const fire = (): void => {
    if (!isPending) return;
    cancel();
    callback();
  };
  const [timer, spare] = [setTimeout(fire, ms), firstSetTimeout(fire, ms)];
  const cancel = (): void => {
    isPending = false;
    clearTimeout(timer);
    firstClearTimeout(spare);
  };
  return cancel;
}

const { setImmediate, clearImmediate } = globalThis as {
  setImmediate?: (callback: () => void) => { constructor?: { name: string } } | undefined;
  clearImmediate?: (immediate: unknown) => void;
};

/**
 * Calls back after the other events of this turn of the event loop, such as a server's other requests. Browsers have no such call,
 * and a test's fake one would never call back, so there it is a microtask.
 */
export function afterThisTurn(callback: () => void): void {
  const immediate = setImmediate?.(callback);
  if (immediate?.constructor?.name === "Immediate") return;
  clearImmediate?.(immediate);
  afterThisTask(callback);
}

export function afterThisTask(callback: () => void): void {
  void Promise.resolve().then(callback);
}

/** Returns early if the signal is aborted. */
export async function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  const { promise: woken, resolve: wake }: PromiseWithResolvers<void> = Promise.withResolvers();
  const stopTimer = startTimer(wake, Math.max(0, ms));
  const cancel = onAbort(signal, wake);
  await woken;
  stopTimer();
  cancel();
}

const FIRST_PAUSE_MS = 4;
const LONGEST_PAUSE_MS = 128;

/** Random pauses between attempts, whose limit doubles. */
export class Backoff {
  #limitMs = FIRST_PAUSE_MS;

  /** Throws the signal's reason if it is aborted. */
  async pause(signal: AbortSignal | undefined): Promise<void> {
    await sleep(Math.random() * this.#limitMs, signal);
    signal?.throwIfAborted();
    this.#limitMs = Math.min(2 * this.#limitMs, LONGEST_PAUSE_MS);
  }
}
