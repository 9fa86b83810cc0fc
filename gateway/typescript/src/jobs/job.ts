// A job, and what its receipt allows.
import type { BatchOptions, Results } from "../batch.js";
import { type Bytes, type PlainBytes, type Query, toBytes } from "../bytes.js";
import { Call, type CallOptions } from "../call.js";
import { defineField } from "../entry.js";
import { ConditionFailed, DistriKVError, JobLost } from "../errors.js";
import type { Nodes, Reply } from "../nodes.js";
import { op, type Operation } from "../operations.js";
import { checkedOptions } from "../options.js";
import { durationText } from "../time.js";
import { contentTypeOf } from "../wait.js";
import { executeAtomicallyWithJobs, jobLost } from "./batch.js";
import { checkedDelay, checkedHold } from "./layout.js";
import { askQueueRoute } from "./routes.js";

export class StoredJob {
  /** Throws TypeError if the job is not UTF-8. */
  declare readonly value: string;

  /** The id stays the same for all tries. */
  constructor(readonly id: string, value: Bytes, readonly contentType: string | undefined) {
    defineField(this, "value", value);
  }

  get valueBytes(): PlainBytes {
    return toBytes(this.value);
  }
}

/** A job that was taken. Its methods throw JobLost once its receipt has ended. */
export class Job extends StoredJob {
  /** Which try this is, from 1. */
  readonly attempt: number;
  readonly receipt: string;
  readonly #nodes: Nodes;
  readonly #holdMs: number;
  readonly #loss = new AbortController();
  #isSettled = false;
  /** The requests that end the receipt. It never rejects. */
  #endings: Promise<unknown> | undefined;

  /** @internal */
  constructor(nodes: Nodes, taken: Reply, holdMs: number) {
    const [id, receipt] = [taken.header("X-Job-Id"), taken.header("X-Receipt")];
    if (id === undefined || receipt === undefined) throw taken.error();
    super(id, taken.body, contentTypeOf(taken));
    this.attempt = Number(taken.header("X-Try"));
    this.receipt = receipt;
    this.#nodes = nodes;
    this.#holdMs = holdMs;
  }

  /** Aborted with JobLost once an extension shows that another worker has taken the job. An outage does not abort it. */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** @internal Whether this object has finished the job or given it back. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** Holds the job for this long from now. Default: as long as the take did. */
  async extend(holdMs = this.#holdMs, options: CallOptions = {}): Promise<void> {
    await this.renew(checkedHold(holdMs), checkedOptions("call", options));
  }

  /** @internal */
  async renew(holdMs: number, options: CallOptions): Promise<void> {
    try {
      await this.#ask(new Call(this.#nodes, "harmless", { ...options, isUrgent: true }), "POST", { hold: durationText(holdMs) });
    } catch (error) {
      if (!(error instanceof JobLost)) throw error;
      await this.#endings; // the job's own finish may have overtaken this request
      if (!this.#isSettled) this.#loss.abort(error);
      throw error;
    }
  }

  /** The job is due again after the delay. It has used a try. */
  async giveBack(delayMs = 0, options: CallOptions = {}): Promise<void> {
    const call = new Call(this.#nodes, "idempotent", checkedOptions("call", options));
    await this.follow(this.#ask(call, "POST", { delay: durationText(checkedDelay(delayMs)) }).catch((error: unknown) => {
      if (!(error instanceof JobLost && call.isInDoubt)) throw error; // otherwise an earlier attempt may have ended the receipt
    }));
  }

  /** Deletes the job. The operations commit with that, so they take effect exactly once. Returns as executeAtomically() does. */
  async finish<T extends readonly Operation[] = []>(operations?: readonly [...T], options: BatchOptions = {}): Promise<Results<T>> {
    checkedOptions("batch", options);
    const given: unknown = operations ?? [];
    if (!Array.isArray(given)) throw new TypeError("finish() takes an array of operations, and then its options");
    if (given.length === 0) return this.follow(this.#ask(new Call(this.#nodes, "idempotent", options), "DELETE").then(() => [] as Results<T>));
    try {
      return (await executeAtomicallyWithJobs(this.#nodes, [...given as Operation[], op.finishJob(this)], options)).slice(0, -1) as Results<T>;
    } catch (error) {
      if (error instanceof DistriKVError && error.operation === given.length) error.operation = undefined;
      throw error;
    }
  }

  /** @internal */
  follow<T>(ending: Promise<T>): Promise<T> {
    const followed = ending.then((result) => {
      this.#isSettled = true;
      return result;
    });
    this.#endings = Promise.allSettled([this.#endings, followed]);
    return followed;
  }

  async #ask(call: Call, method: "POST" | "DELETE", query: Query = {}): Promise<void> {
    try {
      (await askQueueRoute(this.#nodes, call, { method, path: `/v1/receipts/${this.receipt}`, query })).expect(204);
    } catch (error) {
      throw error instanceof ConditionFailed ? jobLost() : error;
    }
  }
}
