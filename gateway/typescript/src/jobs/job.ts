// A job, and what its receipt allows.
import type { BatchOptions, Results } from "../batch.js";
import { type Bytes, fromJsonField, percentEncoded, type PlainBytes, type Query, toBytes } from "../bytes.js";
import { Call, type CallOptions } from "../call.js";
import { defineField } from "../entry.js";
import { ConditionFailed, DistriKVError, JobLost } from "../errors.js";
import type { HttpRequest, Nodes } from "../nodes.js";
import { op, type Operation } from "../operations.js";
import { checkedOptions, flattened } from "../options.js";
import { pageUrl } from "../request_limit.js";
import { durationText, LazyAbort, unlessAborted } from "../time.js";
import type { CallName } from "../trace.js";
import { executeAtomicallyWithJobs, jobLost } from "./batch.js";
import { errorLine, errorText } from "./error_text.js";
import { checkedDelay, checkedHold, MOST_ERROR_HEADER_BYTES } from "./layout.js";
import { askQueueRoute } from "./routes.js";

/** A job in the answer to a take, or in a list. */
export interface JobJson {
  id: string;
  value?: string | undefined;
  value_b64?: string | undefined;
  content_type?: string | undefined;
}

export interface TakenJson extends JobJson {
  receipt: string;
  try: number;
}

export const valueIn = (json: JobJson): Bytes => fromJsonField(json.value, json.value_b64) ?? "";

export class StoredJob {
  /** It stays the same for all tries. */
  readonly id: string;
  /** Throws TypeError if the job is not UTF-8. */
  declare readonly value: string;
  readonly contentType: string | undefined;

  /** @internal */
  constructor(json: JobJson, value = valueIn(json)) {
    this.id = json.id;
    this.contentType = json.content_type;
    defineField(this, "value", value);
  }

  get valueBytes(): PlainBytes {
    return toBytes(this.value);
  }
}

/** Who has taken a job, and how. */
export interface Taker {
  readonly nodes: Nodes;
  readonly queue: string;
  /** For the header X-Worker. */
  readonly name: string | undefined;
  readonly holdMs: number;
  /** A worker extends holds on its own schedule, which would come too late for a shorter one. */
  readonly isWorker: boolean;
}

/** A request that ends a receipt without finishing its job. */
export type Return = Pick<HttpRequest, "query" | "headers" | "body">;

export const givingBack = (delayMs: number, error: unknown): Return => ({
  query: { delay: durationText(checkedDelay(delayMs)) },
  headers: { "X-Job-Error": error === undefined ? undefined : percentEncoded(errorLine(error, MOST_ERROR_HEADER_BYTES)) },
});
export const snoozing = (delayMs: number): Return => ({ query: { snooze: durationText(checkedDelay(delayMs)) } });
export const settingAside = (error: unknown): Return => ({ query: { dead: true }, body: errorText(error) });

/** A job that was taken. Its methods throw JobLost once its receipt has ended. */
export class Job extends StoredJob {
  /** Which try this is, from 1. */
  readonly attempt: number;
  readonly receipt: string;
  readonly #taker: Taker;
  readonly #cancellation = new LazyAbort();
  readonly #stop = new LazyAbort();
  #isSettled = false;
  #isHandled = false;
  #endings: Promise<unknown> | undefined;
  /** The latest extension. It never rejects. */
  #extension: Promise<unknown> | undefined;
  /** Until when extend() has asked for the job, by performance.now(). */
  #askedUntil = 0;

  /** @internal */
  constructor(taker: Taker, json: TakenJson, value?: Bytes) {
    super(json, value);
    this.attempt = json.try;
    this.receipt = json.receipt;
    this.#taker = taker;
  }

  /**
   * Aborted when the handler should give up: with JobLost once an extension shows that another worker has the job, with
   * TimeLimitExceeded, or at the end of the grace period. An outage does not abort it.
   */
  get signal(): AbortSignal {
    return this.#cancellation.signal;
  }

  /** Aborted when the worker stops. The handler may go on. If it throws from then on, the try is not counted. */
  get stopping(): AbortSignal {
    return this.#stop.signal;
  }

  /** Holds the job for this long from now. Default: as long as the take did. */
  async extend(holdMs = this.#taker.holdMs, options: CallOptions = {}): Promise<void> {
    checkedOptions("call", options);
    this.#askedUntil = performance.now() + checkedHold(holdMs);
    await this.#extend(() => (this.#taker.isWorker ? Math.max(holdMs, this.#taker.holdMs) : holdMs), options);
  }

  /** The job is due again after the delay. It has used a try, and keeps the first line of `error`, which may also be a string. */
  async giveBack(delayMs = 0, options: CallOptions & { error?: unknown } = {}): Promise<void> {
    checkedOptions("call", options, ["error"]);
    await this.return(givingBack(delayMs, options.error), options);
  }

  /** The job is due again after the delay, and this try is not counted. */
  async snooze(delayMs = 0, options: CallOptions = {}): Promise<void> {
    await this.return(snoozing(delayMs), checkedOptions("call", options));
  }

  /** The job is dead at once. It keeps up to 4 KiB of the error, which may also be a string. */
  async setAside(error: unknown = "", options: CallOptions = {}): Promise<void> {
    await this.return(settingAside(error), checkedOptions("call", options));
  }

  /** Deletes the job. The operations commit with that, so they take effect exactly once. Returns as executeAtomically() does. */
  async finish<T extends readonly Operation[] = []>(operations?: readonly [...T], options: BatchOptions = {}): Promise<Results<T>> {
    checkedOptions("batch", options);
    const given: unknown = operations ?? [];
    if (!Array.isArray(given)) throw new TypeError("finish() takes an array of operations, and then its options");
    const own = [...given as Operation[]];
    return (await this.follow(this.#call("queue_finish", options, (traced) => this.#finish(own, traced), own))) as Results<T>;
  }

  async #finish(operations: Operation[], options: BatchOptions): Promise<unknown[]> {
    const { nodes } = this.#taker;
    if (operations.length === 0) return this.#ask(new Call(nodes, "idempotent", options), { method: "DELETE" }).then(() => []);
    try {
      return (await executeAtomicallyWithJobs(nodes, [...operations, op.finishJob(this.receipt)], options)).slice(0, -1);
    } catch (error) {
      if (error instanceof DistriKVError && error.operation === operations.length) error.operation = undefined;
      throw error;
    }
  }

  /** @internal Whether a request of this object has ended the receipt. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** @internal Resolves after those requests, if there was one. */
  get endings(): Promise<unknown> | undefined {
    return this.#endings;
  }

  /** @internal */
  async follow<T>(ending: Promise<T>): Promise<T> {
    const end = Promise.withResolvers<undefined>();
    this.#endings = Promise.all([this.#endings, end.promise]);
    try {
      const result = await ending;
      this.#isSettled = true;
      return result;
    } finally {
      end.resolve(undefined);
    }
  }

  /** @internal */
  async return(request: Return, options: CallOptions): Promise<void> {
    const headers = { ...request.headers };
    // The CORS rules of 0.9.0's nodes lack this header. To a page, their refusal looks like a dead node.
    const onFailure: CallOptions["onFailure"] = (error) => {
      if (pageUrl()) headers["X-Job-Error"] = undefined;
      options.onFailure?.(error);
    };
    await this.follow(this.#call("queue", options, (traced) => {
      const call = new Call(this.#taker.nodes, "idempotent", { ...flattened(traced), onFailure });
      return this.#ask(call, { ...request, headers }).catch((error: unknown) => {
        if (!(error instanceof JobLost && call.isInDoubt)) throw error; // otherwise an earlier attempt may have ended the receipt
      });
    }));
  }

  /** @internal The worker's extension. It never shortens the hold that extend() has asked for. */
  async renew(options: CallOptions): Promise<void> {
    await this.#extend(() => Math.max(this.#taker.holdMs, this.#askedUntil - performance.now()), options);
  }

  /** @internal Aborts `signal`, unless the handler has ended. */
  cancel(reason: Error): void {
    if (!this.#isHandled) this.#cancellation.abort(reason);
  }

  /** @internal */
  noteStop(reason: Error): void {
    this.#stop.abort(reason);
  }

  /** @internal */
  noteHandled(): void {
    this.#isHandled = true;
  }

  /** Extensions take turns, or an earlier and shorter one could arrive last. */
  async #extend(holdMs: () => number, options: CallOptions): Promise<void> {
    const { nodes, name } = this.#taker;
    const [earlier, end] = [this.#extension, Promise.withResolvers()];
    this.#extension = end.promise;
    const sent = this.#call("queue", options, async (traced) => {
      if (earlier) await unlessAborted(earlier, options.signal);
      const query: Query = { hold: durationText(holdMs()) };
      await this.#ask(new Call(nodes, "harmless", { ...traced, isUrgent: true }), { query, headers: { "X-Worker": name } });
    });
    try {
      await sent.finally(() => { end.resolve(earlier); });
    } catch (error) {
      if (!(error instanceof JobLost)) throw error;
      await this.#endings; // the job's own finish may have overtaken this request
      if (!this.#isSettled) this.cancel(error);
      throw error;
    }
  }

  #call<T>(name: CallName, options: BatchOptions, work: (traced: BatchOptions) => Promise<T>, operations: Operation[] = []): Promise<T> {
    return this.#taker.nodes.observer.run({ name, key: this.#taker.queue, operations }, options, work);
  }

  async #ask(call: Call, request: Partial<HttpRequest>): Promise<void> {
    try {
      (await askQueueRoute(this.#taker.nodes, call, { method: "POST", path: `/v1/receipts/${this.receipt}`, ...request })).expect(204);
    } catch (error) {
      throw error instanceof ConditionFailed ? jobLost() : error;
    }
  }
}
