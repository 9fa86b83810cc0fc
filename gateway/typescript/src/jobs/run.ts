// One call of a handler: its time limit, its cancellation, and how it ends.
import { HandlerStuck, TimeLimitExceeded } from "../errors.js";
import { startTimer } from "../time.js";
import { isolated } from "./context.js";
import type { Job } from "./job.js";

export type Handler = (job: Job) => unknown;

/** "late": it has exceeded its time limit. "stuck": it has also ignored that. "dismissed": the grace period has ended. "lazy": see lazyHandler(). */
export type Ending = { kind: "returned" } | { kind: "threw" | "late" | "stuck" | "dismissed" | "lazy"; error: unknown };

/** For how long a cancelled handler is awaited. */
export const STUCK_MS = 5000;
const RETURNED = { kind: "returned" } as const;

export const lazyHandler = (): TypeError =>
  new TypeError("the handler is a generator or returns an iterator, so its work would never run; make it a plain or an async function");

const hasMethod = (value: unknown, name: PropertyKey): boolean =>
  typeof (value as Record<PropertyKey, unknown> | null | undefined)?.[name] === "function";

const isIterator = (value: unknown): boolean =>
  hasMethod(value, "next") && (hasMethod(value, Symbol.iterator) || hasMethod(value, Symbol.asyncIterator));

/** The tag finds an error of another realm, as in Jest. An ordinary result may have a `message` too. */
const isErrorObject = (value: unknown): boolean =>
  value instanceof Error || (typeof value === "object" && Object.prototype.toString.call(value) === "[object Error]");

function endingOf(result: unknown): Ending {
  if (isErrorObject(result)) return { kind: "threw", error: result }; // a `return` in place of `throw` must not delete the job
  return isIterator(result) ? { kind: "lazy", error: lazyHandler() } : RETURNED;
}

export class Run {
  hasEnded = false;
  /** It replaces whatever the handler does afterwards. */
  #cancellation: Ending | undefined;
  /** For the time limit, and after a cancellation for a stuck handler. */
  #stopTimer: (() => void) | undefined;

  /** `onEnd` is called once. A stuck handler is still running then. */
  constructor(readonly job: Job, private readonly onEnd: (run: Run, ending: Ending) => void) {}

  /** Never rejects. */
  async start(handler: Handler, limitMs: number): Promise<void> {
    const deadline = limitMs < Infinity ? performance.now() + limitMs : undefined;
    if (deadline) this.#stopTimer = startTimer(() => { this.#exceed(limitMs); }, limitMs);
    let ending: Ending;
    try {
      ending = endingOf(await isolated(handler, this.job));
    } catch (error) {
      ending = { kind: "threw", error };
    }
    if (deadline && performance.now() >= deadline) this.#exceed(limitMs); // a handler that computes holds the timer back
    this.#end(this.#cancellation ?? ending);
  }

  /** At the end of the grace period. */
  dismiss(): void {
    const error = new DOMException("the worker's grace period has ended", "AbortError");
    this.#cancel({ kind: "dismissed", error }, { kind: "dismissed", error });
  }

  #exceed(limitMs: number): void {
    const error = new TimeLimitExceeded(`the handler has exceeded its time limit of ${String(limitMs)} ms`);
    const stuck = new HandlerStuck(`the handler of job ${this.job.id} still runs ${String(STUCK_MS / 1000)} s after its time limit`);
    this.#cancel({ kind: "late", error }, { kind: "stuck", error: stuck });
  }

  #cancel(ending: Ending & { error: Error }, ifStuck: Ending): void {
    if (this.#cancellation ?? this.hasEnded) return;
    this.#cancellation = ending;
    this.#stopTimer?.();
    this.#stopTimer = startTimer(() => { this.#end(ifStuck); }, STUCK_MS);
    this.job.cancel(ending.error);
  }

  #end(ending: Ending): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.#stopTimer?.();
    this.job.noteHandled();
    this.onEnd(this, ending);
  }
}
