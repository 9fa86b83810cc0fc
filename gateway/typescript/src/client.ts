// The client's methods. It holds no connection of its own, so there is nothing to close.
import { type BatchOptions, callOne, execute, type Outcome, type Outcomes, type Results } from "./batch.js";
import { type Bytes, checkedBytes, toText } from "./bytes.js";
import type { Abortable, CallOptions, ReadOptions, WriteOptions } from "./call.js";
import type { Entry, Group, Listing } from "./entry.js";
import { defaultCredentials } from "./environment.js";
import { TooLarge } from "./errors.js";
import { Adds } from "./jobs/adds.js";
import { executeAtomicallyWithJobs, executeWithJobs } from "./jobs/batch.js";
import { listQueues, type QueueList } from "./jobs/lists.js";
import { JobQueue } from "./jobs/queue.js";
import { JSON_TYPE, jsonGet, jsonText } from "./json.js";
import { Lease } from "./lease.js";
import { Lock, type LockOptions } from "./lock.js";
import { type ClientOptions, Nodes, type Runtime } from "./nodes.js";
import { batchSubject, subjectOf } from "./observer.js";
import {
  type Conditional, type IncrementOptions, type IncrementResult, op, type Operation, type PutOptions, type PutResult, type TouchOptions,
  valueGet,
} from "./operations.js";
import { checkedOptions, NO_OPTIONS, operationOptions } from "./options.js";
import { reserveRequest, withReservedRequest } from "./request_limit.js";
import { count, deleteAll, type DeleteAllOptions, type Range, scan, type ScanOptions } from "./scan.js";
import { afterThisTask, afterThisTurn } from "./time.js";
import { transact, type Transaction } from "./transaction.js";
import type { Version } from "./versions.js";
import { wait, type WaitOptions, waitPrefix } from "./wait.js";
import { watch, type WatchEvent, type WatchOptions } from "./watch.js";

const KEYS_PER_REQUEST = 1000;

/** Any number of concurrent calls can share a client. They have no defined order. */
export class Client {
  readonly #nodes: Nodes;
  readonly #adds: Adds;
  readonly #hasOwnConnections: boolean;

  constructor(options?: ClientOptions);
  /** @internal */
  constructor(options: ClientOptions, runtime: Runtime); // eslint-disable-line @typescript-eslint/unified-signatures
  constructor(options: ClientOptions = {}, runtime?: Runtime) {
    this.#nodes = new Nodes(checkedOptions("client", options), runtime ?? {});
    if (!runtime && !options.fetch && defaultCredentials(options)) {
      throw new TypeError('only "distrikv/node" reads DISTRIKV_CREDENTIALS; import that, or give the option token');
    }
    // Outside of Node, a server's requests may be unable to share a fetch.
    const defer = runtime?.transport ? afterThisTurn : afterThisTask;
    this.#adds = new Adds(this.#nodes, this.#nodes.hasOneRoute && !options.fetch ? defer : undefined);
    this.#hasOwnConnections = runtime?.transport !== undefined;
  }

  /** The value as text, or undefined for a missing key. Throws TypeError if it is not UTF-8. */
  async get(key: Bytes, options: ReadOptions = NO_OPTIONS): Promise<string | undefined> {
    const value = await callOne(this.#nodes, valueGet(key), checkedOptions("read", options));
    return value && toText("value", value);
  }

  async getEntry(key: Bytes, options: ReadOptions = NO_OPTIONS): Promise<Entry | undefined> {
    return await callOne(this.#nodes, op.get(key), checkedOptions("read", options));
  }

  /** The parsed value, or undefined for a missing key. Throws InvalidJson. Nothing checks that it is a T. */
  async getJson<T = unknown>(key: Bytes, options: ReadOptions = NO_OPTIONS): Promise<T | undefined> {
    return (await callOne(this.#nodes, jsonGet(key), checkedOptions("read", options))) as T | undefined;
  }

  /** Any number of keys, not atomically. The timeout applies to each request. */
  async getMany(keys: readonly Bytes[], options: ReadOptions = {}): Promise<(Entry | undefined)[]> {
    checkedOptions("read", options);
    const gets = keys.map((key) => op.get(key));
    return this.#nodes.observer.run(batchSubject("batch", gets), options, (traced) => this.#getAll(gets, traced));
  }

  async #getAll(gets: Operation[], options: ReadOptions): Promise<(Entry | undefined)[]> {
    const entries = gets.map((): Entry | undefined => undefined);
    const queue = gets.map((get, index) => ({ get, index }));
    while (queue.length > 0) {
      const round = queue.splice(0, KEYS_PER_REQUEST);
      const outcomes = await execute(this.#nodes, round.map(({ get }) => get), options);
      const hasProgress = outcomes.some(({ ok }) => ok);
      for (const [at, read] of round.entries()) {
        const outcome = outcomes[at] as Outcome<Entry | undefined>;
        if (outcome.ok) entries[read.index] = outcome.value;
        else if (outcome.error instanceof TooLarge && hasProgress) queue.push(read); // the reply was full
        else throw this.#nodes.observer.named(outcome.error, { ...subjectOf(read.get), operations: round.map(({ get }) => get) });
      }
    }
    return entries;
  }

  async put(key: Bytes, value: Bytes, options: PutOptions & WriteOptions = NO_OPTIONS): Promise<PutResult> {
    return await callOne(this.#nodes, op.put(key, value, operationOptions("put", options)), options);
  }

  /** Stores the value as application/json. Throws TypeError for one that JSON cannot hold, such as NaN. */
  async putJson(key: Bytes, value: unknown, options: PutOptions & WriteOptions = NO_OPTIONS): Promise<PutResult> {
    const { contentType = JSON_TYPE, ...others } = operationOptions("put", options);
    return await callOne(this.#nodes, op.put(key, jsonText(value), { ...others, contentType }), options);
  }

  /** Returns false for a missing key. */
  async delete(key: Bytes, options: Conditional & WriteOptions = NO_OPTIONS): Promise<boolean> {
    return await callOne(this.#nodes, op.delete(key, operationOptions("delete", options)), options);
  }

  /** A missing key counts as 0. The sum is stored as decimal text. */
  async increment(key: Bytes, by: number | bigint = 1, options: IncrementOptions & WriteOptions = NO_OPTIONS): Promise<IncrementResult> {
    return await callOne(this.#nodes, op.increment(key, by, operationOptions("increment", options)), options);
  }

  /** Sets the key's TTL or lease. Returns its new version, or undefined for a missing key. */
  async touch(key: Bytes, options: TouchOptions & WriteOptions): Promise<Version | undefined> {
    return await callOne(this.#nodes, op.touch(key, operationOptions("touch", options)), options);
  }

  /** The operations succeed or fail independently. Each failure is returned, not thrown. */
  async execute<T extends readonly Operation[]>(operations: readonly [...T], options: BatchOptions = {}): Promise<Outcomes<T>> {
    const [{ observer }, batch] = [this.#nodes, batchSubject("batch", operations)];
    return observer.run(batch, checkedOptions("batch", options), async (traced) => {
      const outcomes = await executeWithJobs(this.#nodes, batch.operations, traced);
      for (const [index, outcome] of outcomes.entries()) {
        if (!outcome.ok) outcome.error = observer.named(outcome.error, { ...batch, ...subjectOf(batch.operations[index] as Operation) });
      }
      traced.trace?.noteOutcomes(outcomes);
      return outcomes as Outcomes<T>;
    });
  }

  /** All or nothing, on any keys. Throws the failed operation's error, with its index in `operation`. */
  async executeAtomically<T extends readonly Operation[]>(operations: readonly [...T], options: BatchOptions = {}): Promise<Results<T>> {
    const batch = batchSubject("atomic_batch", operations);
    return (await this.#nodes.observer.run(batch, checkedOptions("batch", options),
      (traced) => executeAtomicallyWithJobs(this.#nodes, batch.operations, traced))) as Results<T>;
  }

  /** Runs `body`, and commits its writes if its reads are unchanged. Otherwise reruns it, until `timeoutMs` has passed. */
  async transact<T>(body: (txn: Transaction) => T | Promise<T>, options: CallOptions = {}): Promise<T> {
    return transact(this.#nodes, body, checkedOptions("call", options));
  }

  /** The records with the prefix, in key order. With a delimiter, deeper keys collapse into groups. */
  scan(prefix: Bytes, options: ScanOptions & { delimiter: Bytes }): AsyncGenerator<Entry | Group, void>;
  scan(prefix: Bytes, options?: ScanOptions): AsyncGenerator<Entry, void>;
  scan(prefix: Bytes, options: ScanOptions = {}): AsyncGenerator<Entry | Group, void> {
    return scan(this.#nodes, prefix, options);
  }

  async count(prefix: Bytes, options: Range & ReadOptions = {}): Promise<number> {
    return count(this.#nodes, prefix, checkedOptions("count", options));
  }

  /** Spares job queues. Not atomic: call it again after an error. The number omits deletes whose reply was lost. */
  async deleteAll(prefix: Bytes, options: DeleteAllOptions = {}): Promise<number> {
    return deleteAll(this.#nodes, prefix, checkedOptions("deleteAll", options));
  }

  /** Connects when the first event is requested, and resumes at another node without loss. Ends with `break`, `await using` or the signal. */
  watch(prefixes: Bytes | readonly Bytes[], options: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    return watch(this.#nodes, prefixes, options);
  }

  /** Waits while the key has this version or, without one, while it is missing. Returns its state, also at the timeout. */
  async wait(key: Bytes, version?: Version, options: WaitOptions = {}): Promise<Entry | undefined> {
    return this.#wait(checkedBytes("key", key), options, (traced) => wait(this.#nodes, key, version, traced));
  }

  /** Waits while the prefix has this ETag or, without one, while it is empty. Returns its state, also at the timeout. */
  async waitPrefix(prefix: Bytes, etag?: Version, options: WaitOptions = {}): Promise<Listing> {
    return this.#wait(checkedBytes("prefix", prefix), options, (traced) => waitPrefix(this.#nodes, prefix, etag, traced));
  }

  #wait<T>(key: Bytes, options: WaitOptions, work: (options: WaitOptions) => Promise<T>): Promise<T> {
    return this.#nodes.observer.run({ name: "wait", key }, checkedOptions("wait", options), (traced) => withReservedRequest(() => work(traced)));
  }

  /** A queue needs no creation, so this sends no request. Throws TypeError for an invalid name. */
  queue(name: string): JobQueue {
    return new JobQueue(this.#nodes, name, this.#adds);
  }

  /** The queues in a folder such as "shop/" and in its subfolders, with their counts. Default: all that the user may see. */
  async queues(folder = "", options: CallOptions = {}): Promise<QueueList> {
    return listQueues(this.#nodes, folder, checkedOptions("call", options));
  }

  /** A lease of 2 s to 24 h. The signal applies only to this call. */
  async lease(ttlMs: number, options: Abortable = {}): Promise<Lease> {
    checkedOptions("lease", options);
    return this.#nodes.observer.run({ name: "lease" }, options, (traced) => Lease.grant(this.#nodes, ttlMs, undefined, traced));
  }

  /** Waits its turn, or throws LockTimeout. The signal applies only to the wait. Release the lock, as with `await using`. */
  async lock(key: Bytes, options: LockOptions = {}): Promise<Lock> {
    const free = reserveRequest();
    try {
      const lock = await this.#nodes.observer.run({ name: "lock", key: checkedBytes("key", key) }, checkedOptions("lock", options),
        (traced) => Lock.acquire(this.#nodes, key, traced, this.#hasOwnConnections));
      lock.onLoss(free); // a holder follows its key
      return lock;
    } catch (error) {
      free();
      throw error;
    }
  }

  /**
   * Runs `body` with the lock, and releases it. A failed release is ignored, because the lock then expires.
   * Throws LockLost if the lock was lost meanwhile, unless `body` has thrown, or has learned that from the lock.
   */
  async withLock<T>(key: Bytes, body: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return (await this.lock(key, options)).runAndRelease(body);
  }

  /** @internal For a store whose keys are secrets. See Observer.hideKeys(). */
  hideKeys(prefix: string): void {
    this.#nodes.observer.hideKeys(prefix);
  }
}
