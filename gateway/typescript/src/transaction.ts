// transact(): optimistic transactions, built on atomic batches.
//
// Each read is a batch that also checks all earlier reads, so the function never sees a torn state. The commit is one
// idempotent batch of those checks and the buffered operations. The nodes keep nothing between these batches.
import { type Bytes, checkedBytes, toBinary } from "./bytes.js";
import type { CallOptions } from "./call.js";
import { Entry, type Listing } from "./entry.js";
import { ConditionFailed, Conflict, DistriKVError, isTransient, NotACounter, UnknownOutcome } from "./errors.js";
import { executeAtomicallyWithJobs } from "./jobs/batch.js";
import type { Nodes } from "./nodes.js";
import { batchSubject, subjectOf } from "./observer.js";
import { type Conditional, type Fields, ifMissing, ifVersion, isWrite, op, type Operation, type PutOptions } from "./operations.js";
import { checkedOptions } from "./options.js";
import { randomKey } from "./random.js";
import { afterThisTurn, Backoff, checkedMs, Stopwatch, unlessAborted } from "./time.js";

/** A record as a transaction sees it. It has no version, because its writes have none yet. */
export type Pair = Pick<Entry, "key" | "keyBytes" | "value" | "valueBytes">;

/** The argument of a function that transact() runs. Its reads see its writes. */
export interface Transaction {
  /** The value as text, or undefined for a missing key. */
  get(key: Bytes): Promise<string | undefined>;
  /** One request for all keys. */
  getMany(keys: readonly Bytes[]): Promise<(Pair | undefined)[]>;
  /** All records with the prefix, in key order. At most 1,000 may be stored. */
  scan(prefix: Bytes): Promise<Pair[]>;
  put(key: Bytes, value: Bytes, options?: PutOptions): void;
  delete(key: Bytes, options?: Conditional): void;
  /** Buffers any write or check. If its condition fails at the commit, transact() throws ConditionFailed. */
  add(operation: Operation): void;
}

const replaces = (write: Fields | undefined): boolean => write?.op === "put" || write?.op === "delete";

const isGenerator = (value: unknown): boolean => Object.prototype.toString.call(value).endsWith("Generator]");

/** The record after a buffered write. */
function applied(stored: Pair | undefined, { op: name, key, value, by = 0n }: Fields): Pair | undefined {
  const pair = (bytes: Bytes | undefined): Pair => new Entry({ etag: "0-0" }, key, bytes);
  if (name === "put") return pair(value);
  if (name === "delete") return undefined;
  const count = name === "increment" ? toBinary(stored?.valueBytes ?? "0") : "";
  return /^-?\d+$/.test(count) ? pair(String(BigInt(count) + by)) : stored; // otherwise a touch, or the commit will fail
}

/** A put of the only key that was read, with the check of that read as its condition. */
function asOneWrite(checks: Operation[], operations: Operation[]): Operation | undefined {
  const [check, write] = [checks[0]?.fields, operations[0]];
  if (!check || !write || checks.length > 1 || operations.length > 1) return undefined;
  const { op: name, key, lease, if_match: etag, if_none_match: none, if_value: value } = write.fields;
  if (name !== "put" || key === undefined || key !== check.key || (lease ?? etag ?? none ?? value) !== undefined) return undefined;
  return { fields: { ...check, ...write.fields }, read: write.read };
}

/** One run of the function. Maps are indexed by toBinary() of a key or prefix. */
class Attempt implements Transaction {
  /** Of a read or the commit. */
  failure: { error: unknown } | undefined;
  readonly #checks: Operation[] = [];
  readonly #entries = new Map<string, Entry | undefined>();
  readonly #listings = new Map<string, Entry[]>();
  readonly #buffered: Operation[] = [];
  /** From the key's last put or delete on. */
  readonly #writes = new Map<string, Fields[]>();
  #lastRead: Promise<unknown> | undefined;
  #pendingReads = 0;
  /** "abandoned": the function has left a read behind. Its later writes are dropped, because nobody would catch their errors. */
  #state: "running" | "ended" | "abandoned" = "running";

  constructor(private readonly nodes: Nodes, private readonly options: CallOptions) {}

  /** A failed read fails the attempt, even if the function catches its error. */
  async run<T>(body: (txn: Transaction) => T | Promise<T>): Promise<T> {
    let result: T;
    try {
      result = await unlessAborted(body(this), this.options.signal);
      await this.#requireNoReads();
    } catch (error) {
      throw this.failure?.error instanceof Conflict ? this.failure.error : error;
    } finally {
      if (this.#state === "running") this.#state = "ended";
    }
    if (this.failure) throw this.failure.error;
    if (this.#buffered.length > 0) await this.#call(this.#buffered, (traced) => this.#commit(traced));
    else if (this.#checks.length === 0 && isGenerator(result)) throw new TypeError("transact() cannot run a generator; pass an async function");
    return result;
  }

  async get(key: Bytes, options = {}): Promise<string | undefined> {
    const [pair] = await this.getMany([key], options);
    return pair?.value;
  }

  async getMany(keys: readonly Bytes[], options = {}): Promise<(Pair | undefined)[]> {
    checkedOptions("none", options);
    const named = keys.map((key) => [toBinary(checkedBytes("key", key)), key] as const);
    const writes = named.map(([id]) => this.#writes.get(id) ?? []);
    await this.#inTurn(async () => {
      const unread = [...new Map(named.filter(([id], index) => !this.#entries.has(id) && !replaces(writes[index]?.[0])))];
      if (unread.length === 0) return;
      const entries = (await this.#read(unread.map(([, key]) => op.get(key)))) as (Entry | undefined)[];
      for (const [index, [id, key]] of unread.entries()) {
        const entry = entries[index];
        this.#entries.set(id, entry);
        this.#checks.push(op.check(key, entry ? ifVersion(entry.version) : ifMissing()));
      }
    });
    return named.map(([id], index) => (writes[index] ?? []).reduce(applied, this.#entries.get(id)));
  }

  async scan(prefix: Bytes, options = {}): Promise<Pair[]> {
    checkedOptions("none", options);
    const start = toBinary(checkedBytes("prefix", prefix));
    const writes = [...this.#writes].filter(([id]) => id.startsWith(start));
    await this.#inTurn(async () => {
      if (this.#listings.has(start)) return;
      const [{ entries, etag }] = (await this.#read([op.getPrefix(prefix)])) as [Listing];
      this.#listings.set(start, entries);
      this.#checks.push(op.checkPrefix(prefix, etag));
    });
    const pairs = new Map<string, Pair | undefined>(this.#listings.get(start)?.map((entry) => [toBinary(entry.keyBytes), entry]));
    for (const [id, all] of writes) pairs.set(id, all.reduce(applied, pairs.get(id)));
    return [...pairs.keys()].sort().flatMap((id) => pairs.get(id) ?? []);
  }

  put(key: Bytes, value: Bytes, options?: PutOptions): void {
    this.add(op.put(key, value, options));
  }

  delete(key: Bytes, options?: Conditional): void {
    this.add(op.delete(key, options));
  }

  add(operation: Operation): void {
    this.#requireRunning();
    const { fields } = operation;
    if (fields.op === "get") throw new TypeError("add() takes writes and checks; read with get() or scan()");
    this.#buffered.push(operation);
    if (!isWrite(operation) || operation.adds) return;
    const id = toBinary(fields.key ?? "");
    // A new array, because a read in flight sees only the writes that came before it.
    this.#writes.set(id, replaces(fields) ? [fields] : [...(this.#writes.get(id) ?? []), fields]);
  }

  /** The writes that depend on a pending read would miss the commit. So would those of one that has only just ended, without the pause. */
  async #requireNoReads(): Promise<void> {
    if (this.#pendingReads === 0 && this.#lastRead) await new Promise<void>(afterThisTurn);
    if (this.#pendingReads === 0) return;
    this.#state = "abandoned";
    throw new TypeError("the transaction's function has returned while a read was pending, so nothing was written; " +
      "await each read, as with for...of or Promise.all() in place of forEach()");
  }

  #requireRunning(): void {
    if (this.#state === "ended") throw new TypeError("the transaction has ended; use it only inside its function");
  }

  /** Concurrent reads take turns, or they would not check each other. */
  async #inTurn(read: () => Promise<void>): Promise<void> {
    const [earlier, end] = [this.#lastRead, Promise.withResolvers<undefined>()];
    this.#lastRead = end.promise;
    this.#pendingReads++;
    try {
      await earlier;
      this.#requireRunning();
      if (this.failure) throw this.failure.error;
      await read();
    } finally {
      this.#pendingReads--;
      end.resolve(undefined);
    }
  }

  async #commit(traced: CallOptions): Promise<void> {
    try {
      await this.#execute(this.#buffered, traced, randomKey());
    } catch (error) {
      // A batch reports only one failure. This one may follow from a read that has changed as well.
      if (error instanceof ConditionFailed || error instanceof NotACounter) await this.#execute([], traced);
      // The node's message advises the idempotency key, which the caller does not have.
      if (error instanceof UnknownOutcome && !this.options.signal?.aborted) {
        throw new UnknownOutcome("the commit may have been applied, or may still be; read its keys before retrying", { cause: error });
      }
      throw error;
    }
  }

  /** Makes a read or the commit one call. */
  async #call<T>(operations: Operation[], work: (traced: CallOptions) => Promise<T>): Promise<T> {
    try {
      return await this.nodes.observer.run(batchSubject("atomic_batch", operations), this.options, work);
    } catch (error) {
      this.failure = { error };
      throw error;
    }
  }

  #read(operations: Operation[]): Promise<unknown[]> {
    return this.#call(operations, (traced) => this.#execute(operations, traced));
  }

  /** Runs the operations if no earlier read has changed. */
  async #execute(operations: Operation[], { signal, session, trace }: CallOptions, idempotencyKey?: string): Promise<unknown[]> {
    const checks = [...this.#checks];
    const merged = asOneWrite(checks, operations);
    try {
      const batch = merged ? [merged] : [...checks, ...operations];
      return (await executeAtomicallyWithJobs(this.nodes, batch, { signal, session, trace }, idempotencyKey)).slice(checks.length);
    } catch (error) {
      if (merged && error instanceof DistriKVError && error.operation === 0 && !(error instanceof ConditionFailed)) {
        if (isTransient(error)) error.operation = undefined; // the batch has failed as a whole
      } else if (error instanceof DistriKVError && error.operation !== undefined) {
        const changed = error instanceof ConditionFailed ? checks[error.operation] : undefined;
        if (changed) throw this.nodes.observer.named(new Conflict("it changed during the transaction; nothing was written"), subjectOf(changed));
        error.operation = error.operation < checks.length ? undefined : error.operation - checks.length;
      }
      throw error;
    }
  }
}

/** Reruns `body` while its reads change, but not after `options.timeoutMs`. Each request has the client's timeout. */
export async function transact<T>(nodes: Nodes, body: (txn: Transaction) => T | Promise<T>, options: CallOptions): Promise<T> {
  const timeoutMs = checkedMs("timeoutMs", options.timeoutMs ?? nodes.timeoutMs, 0);
  const started = new Stopwatch();
  const backoff = new Backoff();
  options.signal?.throwIfAborted();
  for (;;) {
    const attempt = new Attempt(nodes, options);
    try {
      return await attempt.run(body);
    } catch (error) {
      if (!(error instanceof Conflict) || error !== attempt.failure?.error || started.elapsedMs >= timeoutMs) throw error;
    }
    await backoff.pause(options.signal);
  }
}
