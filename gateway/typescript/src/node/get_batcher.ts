// Sends the gets of one turn of the event loop as a batch. The batch has one attempt, and delivers only values and missing keys.
// After anything else a get is sent alone, so its retries and its error never depend on other gets.
// The options `token` and `nodes` may depend on the caller's async context, so each get reads them, and is sent alone, from its own call.
import { setImmediate } from "node:timers";
import { batchRequest, executeOne, resultsOf } from "../batch.js";
import { Call, type ReadOptions } from "../call.js";
import type { Entry } from "../entry.js";
import { checkedTimeout, type Nodes, type Route } from "../nodes.js";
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
  /** Takes the result, or the timeout that is left for sending the get alone. */
  resolve: (answer: ResultJson | number) => void;
  reject: (error: unknown) => void;
}

interface Batch {
  options: ReadOptions & { timeoutMs: number };
  route: Route;
  gets: Get[];
}

export class GetBatcher {
  /** The batches that can take more gets: by session, and then by the route and the other options. */
  readonly #open = new Map<Session | undefined, Map<string, Batch>>();
  #lastSilence: Stopwatch | undefined;

  constructor(private readonly nodes: Nodes) {}

  async get(operation: Operation<Found>, options: ReadOptions): Promise<Found> {
    const { signal, session, fromReplica } = options;
    const { gets } = this.#batchFor(options, await this.nodes.route(signal));
    const pending = new Promise<ResultJson | number>((resolve, reject) => gets.push({ operation, signal, resolve, reject }));
    const answer = await (signal ? unlessAborted(pending, signal) : pending);
    if (typeof answer !== "number") return operation.read(answer);
    return executeOne(this.nodes, operation, { signal, session, fromReplica, timeoutMs: answer });
  }

  #batchFor({ session, fromReplica = false, timeoutMs: given }: ReadOptions, route: Route): Batch {
    const timeoutMs = checkedTimeout(given ?? this.nodes.timeoutMs);
    const name = JSON.stringify([fromReplica, timeoutMs, route]);
    const ofSession = this.#open.get(session) ?? new Map<string, Batch>();
    const open = ofSession.get(name);
    if (open && open.gets.length < MOST_GETS) return open;
    const batch: Batch = { options: { session, fromReplica, timeoutMs }, route, gets: [] };
    this.#open.set(session, ofSession.set(name, batch));
    // Later than a microtask, so that the gets of a server's different requests meet.
    setImmediate(() => {
      this.#open.delete(session);
      this.#send({ ...batch, gets: batch.gets.filter(({ signal }) => !signal?.aborted) });
    });
    return batch;
  }

  #send(batch: Batch): void {
    if (batch.gets.length > 1 && (this.#lastSilence?.elapsedMs ?? Infinity) > PAUSE_MS) void this.#sendTogether(batch);
    else for (const { resolve } of batch.gets) resolve(batch.options.timeoutMs);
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
    if (spentMs !== undefined) this.#deliver(gets, results, Math.max(1, options.timeoutMs - spentMs));
  }

  async #attempt({ options, route, gets }: Batch, end: AbortController): Promise<ResultJson[]> {
    const operations = gets.map(({ operation }) => operation);
    const silence = new Silence(Math.min(BRIEF_SILENCE_MS, options.timeoutMs / 8), () => {
      this.#lastSilence = new Stopwatch();
      end.abort();
    });
    try {
      const request = { ...batchRequest(this.nodes, operations, false, options), route, onHeaders: () => { silence.stop(); } };
      return resultsOf(await new Call(this.nodes, "harmless", { ...options, signal: end.signal }).once(request, options.timeoutMs / 4), operations);
    } finally {
      silence.stop();
    }
  }

  #deliver(gets: Get[], results: ResultJson[], leftMs: number): void {
    gets.forEach(({ resolve }, index) => {
      const result = results[index];
      resolve(result && (!result.error || result.error.code === "not_found") ? result : leftMs);
    });
  }
}
