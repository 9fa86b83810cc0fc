// The options of takes and workers, with their defaults and bounds.
import { checkedOptions } from "../options.js";
import { checkedMs } from "../time.js";
import type { WaitOptions } from "../wait.js";
import type { Job } from "./job.js";
import { checkedDelay, checkedHold } from "./layout.js";

export interface HoldOptions {
  /** For how long no other worker gets the job: 100 ms to 24 h. Default: 30,000. */
  holdMs?: number | undefined;
  /** A job that has been taken this often is set aside. Default: 25. */
  tries?: number | undefined;
}

export type TakeOptions = WaitOptions & HoldOptions;

export interface WorkOptions extends HoldOptions {
  /** Stops the worker. Running handlers are told by job.stopping, and are not interrupted. */
  signal?: AbortSignal | undefined;
  /** How many handlers run at once. Default: 1. */
  concurrency?: number | undefined;
  /** The pause before a failed job's next try. Default: 1 s, doubling up to 10 min, with jitter. */
  retryDelayMs?: number | ((job: Job, error: unknown) => number) | undefined;
  /** After this time job.signal is aborted, and the try has failed. Default: Infinity. */
  timeLimitMs?: number | undefined;
  /** This long after a stop, job.signal is aborted, and the jobs go back without using a try. Default: Infinity. */
  gracePeriodMs?: number | undefined;
  /** Gets the errors of handlers, lost jobs, and outages, which have no job. Default: console.error(). */
  onError?: ((error: unknown, job: Job | undefined) => unknown) | undefined;
}

export interface Hold {
  holdMs: number;
  tries: number;
}

export interface WorkSettings extends Hold, Pick<WorkOptions, "signal" | "onError"> {
  concurrency: number;
  timeLimitMs: number;
  gracePeriodMs: number;
  retryDelayMs: (job: Job, error: unknown) => number;
}

const DEFAULT_HOLD_MS = 30_000;
const DEFAULT_TRIES = 25;
const MOST_TRIES = 1_000_000;
/** Each handler's extension needs a connection. */
const MOST_CONCURRENCY = 10_000;
/** A timer cannot wait much longer. */
const LONGEST_LIMIT_MS = 24 * 86_400_000;
const FIRST_RETRY_DELAY_MS = 1000;
const LONGEST_RETRY_DELAY_MS = 600_000;
/** Up to this share of a delay is left out, so that jobs which failed together do not return together. */
const JITTER = 0.25;

export function growingDelayMs({ attempt }: Job): number {
  return Math.min(FIRST_RETRY_DELAY_MS * 2 ** (attempt - 1), LONGEST_RETRY_DELAY_MS) * (1 - JITTER * Math.random());
}

function checkedCount(name: string, given: number, most: number): number {
  if (Number.isInteger(given) && given >= 1 && given <= most) return given;
  throw new RangeError(`${name} must be an integer from 1 to ${String(most)}, not ${String(given)}`);
}

function checkedLimit(name: string, given: number, least: number): number {
  return given === Infinity ? given : checkedMs(name, given, least, LONGEST_LIMIT_MS);
}

export function holdOf({ holdMs = DEFAULT_HOLD_MS, tries = DEFAULT_TRIES }: HoldOptions): Hold {
  return { holdMs: checkedHold(holdMs), tries: checkedCount("tries", tries, MOST_TRIES) };
}

export function workSettings(options: WorkOptions): WorkSettings {
  const { signal, onError, concurrency = 1, retryDelayMs = growingDelayMs, timeLimitMs = Infinity, gracePeriodMs = Infinity } =
    checkedOptions("work", options);
  if (onError !== undefined && typeof onError !== "function") throw new TypeError("onError must be a function");
  if (typeof retryDelayMs !== "function") checkedDelay(retryDelayMs);
  return { ...holdOf(options), signal, onError, concurrency: checkedCount("concurrency", concurrency, MOST_CONCURRENCY),
    timeLimitMs: checkedLimit("timeLimitMs", timeLimitMs, 1), gracePeriodMs: checkedLimit("gracePeriodMs", gracePeriodMs, 0),
    retryDelayMs: typeof retryDelayMs === "function" ? retryDelayMs : () => retryDelayMs };
}
