// Sends the gets of one turn of the event loop as a batch. The batch has one attempt, and delivers only values and missing keys.
// After anything else a get is sent alone, so its retries and its error never depend on other gets.
// The options `token` and `nodes` may depend on the caller's async context, so each get reads them, and is sent alone, from its own call.
import { clearImmediate, setImmediate } from "node:timers";
import { batchRequest, executeOne, resultsOf } from "../batch.js";
import { Call, type ReadOptions } from "../call.js";
import type { Entry } from "../entry.js";
import type { Needs } from "../lanes.js";
import { checkedTimeout, type Nodes } from "../nodes.js";
import type { Operation, ResultJson } from "../operations.js";
import { Silence } from "../silence.js";
import { onAbort, type Stopwatch, unlessAborted } from "../time.js";
import type { Route } from "../transport.js";
import type { Session } from "../versions.js";
import { StalledShards } from "./stalled_shards.js";

/** Larger batches save no more CPU time, and take longer to answer. */
const MOST_GETS = 256;
/** A batch waits for all its shards, so a dead one delays the other gets by this long. */
const BRIEF_SILENCE_MS = 250;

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
  route: Route | undefined;
  gets: Get[];
}

/** Later than a microtask, so that the gets of a server's different requests meet. A test's fake timers would never call back. */
function afterThisTurn(callback: () => void): void {
  const immediate = setImmediate(callback);
  if (immediate?.constructor?.name === "Immediate") return;
  clearImmediate(immediate);
  void Promise.resolve().then(callback);
}

function needsOf(operation: Operation, { fromReplica }: ReadOptions): Needs {
  return { kind: fromReplica ? "replica read" : "read", operations: [operation] };
}

export class GetBatcher {
  /** The batches that can take more gets: by session, and then by the route and the other options. */
  readonly #open = new Map<Session | undefined, Map<string, Batch>>();
  readonly #stalled: StalledShards;

  constructor(private readonly nodes: Nodes) {
    this.#stalled = new StalledShards(nodes);
  }

  async get(operation: Operation<Found>, options: ReadOptions): Promise<Found> {
    const { signal, session, fromReplica } = options;
    const { gets, route } = this.#batchFor(options, this.nodes.hasOneRoute ? undefined : await this.nodes.route(signal));
    const pending = new Promise<ResultJson | number>((resolve, reject) => gets.push({ operation, signal, resolve, reject }));
    const answer = await (signal ? unlessAborted(pending, signal) : pending);
    if (typeof answer !== "number") return operation.read(answer);
    try {
      const found = await executeOne(this.nodes, operation, { signal, session, fromReplica, timeoutMs: answer });
      this.#stalled.noteAnswer(needsOf(operation, options));
      return found;
    } catch (error) {
      void this.#stalled.noteFailure([needsOf(operation, options)], route);
      throw error;
    }
  }

  #batchFor({ session, fromReplica = false, timeoutMs: given }: ReadOptions, route: Route | undefined): Batch {
    const timeoutMs = checkedTimeout(given ?? this.nodes.timeoutMs);
    const name = `${String(fromReplica)} ${String(timeoutMs)} ${route ? JSON.stringify(route) : ""}`;
    const ofSession = this.#open.get(session) ?? new Map<string, Batch>();
    const open = ofSession.get(name);
    if (open && open.gets.length < MOST_GETS) return open;
    const batch: Batch = { options: { session, fromReplica, timeoutMs }, route, gets: [] };
    this.#open.set(session, ofSession.set(name, batch));
    afterThisTurn(() => {
      this.#open.delete(session);
      this.#send({ ...batch, gets: batch.gets.filter(({ signal }) => !signal?.aborted) });
    });
    return batch;
  }

  #send(batch: Batch): void {
    const { options } = batch;
    // Right after a stall, its cause is unknown. It may also be a far node, or a key that a transaction holds.
    const mayBatch = batch.gets.length > 1 && !this.nodes.turns.expectsReadStalls;
    const gets: Get[] = [];
    for (const get of batch.gets) {
      if (mayBatch && !this.#stalled.has(needsOf(get.operation, options))) gets.push(get);
      else get.resolve(options.timeoutMs);
    }
    if (gets.length > 1) void this.#sendTogether({ ...batch, gets });
    else gets[0]?.resolve(options.timeoutMs);
  }

  async #sendTogether({ options, route, gets }: Batch): Promise<void> {
    const { timeoutMs } = options;
    const end = new AbortController();
    let wanted = gets.length;
    const cancels = gets.map(({ signal }) => signal && onAbort(signal, () => { if (--wanted === 0) end.abort(); }));
    const operations = gets.map(({ operation }) => operation);
    let sent: { started: Stopwatch; queuedMs: number; silence: Silence } | undefined;
    const onTurn = (started: Stopwatch): void => {
      sent = { started, queuedMs: started.elapsedMs, silence: new Silence(Math.min(BRIEF_SILENCE_MS, timeoutMs / 8), () => { end.abort(); }) };
    };
    let results: ResultJson[] = [];
    try {
      // Its gets may belong to different lanes, so it waits in none.
      const request = Object.assign(batchRequest(this.nodes, operations, false, options),
        { route, needs: { kind: "read", operations: [], givesUpEarly: true }, onTurn, onHeaders: () => { sent?.silence.stop(); } });
      results = await new Call(this.nodes, "harmless", { ...options, signal: end.signal }).run(request, (reply) => resultsOf(reply, operations), 0);
    } catch (error) {
      if (sent) void this.#stalled.noteFailure(operations.map((operation) => needsOf(operation, options)), route);
      else for (const { reject } of gets) reject(error); // no connection became free
    }
    for (const cancel of cancels) cancel?.();
    sent?.silence.stop();
    // The download of other gets' values must not use up the timeout of one that did not fit the reply.
    if (sent) this.#deliver(gets, results, Math.max(1, timeoutMs - Math.min(sent.started.elapsedMs, sent.queuedMs + timeoutMs / 4)));
  }

  #deliver(gets: Get[], results: ResultJson[], leftMs: number): void {
    gets.forEach(({ resolve }, index) => {
      const result = results[index];
      resolve(result && (!result.error || result.error.code === "not_found") ? result : leftMs);
    });
  }
}
