// Sends the gets of one turn of the event loop as a batch. The batch has one attempt, and delivers only values and missing keys.
// After anything else a get is sent alone, so its retries and its error never depend on other gets.
import { setImmediate } from "node:timers";
import { batchRequest, executeOne, failureOf, resultsOf } from "../batch.js";
import { Call, type ReadOptions } from "../call.js";
import type { Entry } from "../entry.js";
import { checkedTimeout, type Nodes } from "../nodes.js";
import type { Operation, ResultJson } from "../operations.js";
import { Silence } from "../silence.js";
import { onAbort, Stopwatch, unlessAborted } from "../time.js";
import type { Session } from "../versions.js";

/** Larger batches save no more CPU time, and take longer to answer. */
const MOST_GETS = 256;
/** A batch waits for all its shards, so a dead one delays the other gets by this long. */
const BRIEF_SILENCE_MS = 250;
/** After a silence, nothing is batched for this long: the shard is probably still dead, or the node far away. */
const PAUSE_MS = 2000;

type Found = Entry | undefined;

interface Get {
  operation: Operation<Found>;
  signal: AbortSignal | undefined;
  resolve: (result: Found | Promise<Found>) => void;
  reject: (error: unknown) => void;
}

interface Batch {
  options: ReadOptions & { timeoutMs: number };
  gets: Get[];
}

export class GetBatcher {
  /** The batches that can take more gets: by session, and then by the other options. */
  readonly #open = new Map<Session | undefined, Map<string, Batch>>();
  #lastSilence: Stopwatch | undefined;

  constructor(private readonly nodes: Nodes) {}

  get(operation: Operation<Found>, options: ReadOptions): Promise<Found> {
    const { signal } = options;
    const { gets } = this.#batchFor(options);
    const result = new Promise<Found>((resolve, reject) => gets.push({ operation, signal, resolve, reject }));
    return signal ? unlessAborted(result, signal) : result;
  }

  #batchFor({ session, fromReplica = false, timeoutMs: given }: ReadOptions): Batch {
    const timeoutMs = checkedTimeout(given ?? this.nodes.timeoutMs);
    const name = fromReplica ? `replica ${String(timeoutMs)}` : String(timeoutMs);
    const ofSession = this.#open.get(session) ?? new Map<string, Batch>();
    const open = ofSession.get(name);
    if (open && open.gets.length < MOST_GETS) return open;
    const batch: Batch = { options: { session, fromReplica, timeoutMs }, gets: [] };
    this.#open.set(session, ofSession.set(name, batch));
    // Later than a microtask, so that the gets of a server's different requests meet.
    setImmediate(() => {
      this.#open.delete(session);
      this.#send({ options: batch.options, gets: batch.gets.filter(({ signal }) => !signal?.aborted) });
    });
    return batch;
  }

  #send(batch: Batch): void {
    if (batch.gets.length > 1 && (this.#lastSilence?.elapsedMs ?? Infinity) > PAUSE_MS) void this.#sendTogether(batch);
    else for (const get of batch.gets) this.#sendAlone(get, batch.options);
  }

  #sendAlone({ operation, signal, resolve }: Get, options: ReadOptions): void {
    resolve(executeOne(this.nodes, operation, signal ? { ...options, signal } : options));
  }

  async #sendTogether(batch: Batch): Promise<void> {
    const { options, gets } = batch;
    const end = new AbortController();
    let wanted = gets.length;
    const cancels = gets.map(({ signal }) => signal && onAbort(signal, () => { if (--wanted === 0) end.abort(); }));
    let spentMs: number | undefined;
    const results = await this.nodes.turns.run(options.timeoutMs, end.signal, (started) => {
      // The download of other gets' values must not use up the timeout of one that did not fit the reply.
      const mostMs = started.elapsedMs + options.timeoutMs / 4;
      return this.#attempt(batch, end).finally(() => (spentMs = Math.min(started.elapsedMs, mostMs)));
    }).catch((error: unknown) => {
      if (spentMs === undefined) for (const { reject } of gets) reject(error); // no connection became free
      return [];
    });
    for (const cancel of cancels) cancel?.();
    if (spentMs !== undefined) this.#deliver(gets, results, { ...options, timeoutMs: Math.max(1, options.timeoutMs - spentMs) });
  }

  async #attempt({ options, gets }: Batch, end: AbortController): Promise<ResultJson[]> {
    const operations = gets.map(({ operation }) => operation);
    const silence = new Silence(Math.min(BRIEF_SILENCE_MS, options.timeoutMs / 8), () => {
      this.#lastSilence = new Stopwatch();
      end.abort();
    });
    try {
      const request = { ...batchRequest(this.nodes, operations, false, options), onHeaders: () => { silence.stop(); } };
      return resultsOf(await new Call(this.nodes, "harmless", { ...options, signal: end.signal }).once(request, options.timeoutMs / 4), operations);
    } finally {
      silence.stop();
    }
  }

  #deliver(gets: Get[], results: ResultJson[], retry: ReadOptions): void {
    gets.forEach((get, index) => {
      const result = results[index];
      try {
        if (result && !failureOf(result)) get.resolve(get.operation.read(result));
        else this.#sendAlone(get, retry);
      } catch (error) {
        get.reject(error);
      }
    });
  }
}
