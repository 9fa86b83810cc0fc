// Sends the gets of one turn of the event loop as a batch. The batch has one attempt, and delivers only values and missing keys.
// After anything else a get is sent alone, so its retries and its error never depend on other gets.
// The options `token` and `nodes` may depend on the caller's async context, so each get reads them, and is sent alone, from its own call.
import { clearImmediate, setImmediate } from "node:timers";
import { batchRequest, executeOne, resultsOf } from "../batch.js";
import { Call, type ReadOptions } from "../call.js";
import type { Entry } from "../entry.js";
import { checkedTimeout, type Nodes } from "../nodes.js";
import type { Operation, ResultJson } from "../operations.js";
import { Silence } from "../silence.js";
import { onAbort, type Stopwatch, unlessAborted } from "../time.js";
import type { Route } from "../transport.js";
import type { Session } from "../versions.js";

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

export class GetBatcher {
  /** The batches that can take more gets: by session, and then by the route and the other options. */
  readonly #open = new Map<Session | undefined, Map<string, Batch>>();

  constructor(private readonly nodes: Nodes) {}

  async get(operation: Operation<Found>, options: ReadOptions): Promise<Found> {
    const { signal, session, fromReplica } = options;
    const { gets } = this.#batchFor(options, this.nodes.hasOneRoute ? undefined : await this.nodes.route(signal));
    const pending = new Promise<ResultJson | number>((resolve, reject) => gets.push({ operation, signal, resolve, reject }));
    const answer = await (signal ? unlessAborted(pending, signal) : pending);
    if (typeof answer !== "number") return operation.read(answer);
    return executeOne(this.nodes, operation, { signal, session, fromReplica, timeoutMs: answer });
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
    // After a stall, a shard is probably still dead, or the node far away.
    if (batch.gets.length > 1 && !this.nodes.turns.expectsReadStalls) void this.#sendTogether(batch);
    else for (const { resolve } of batch.gets) resolve(batch.options.timeoutMs);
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
      if (!sent) for (const { reject } of gets) reject(error); // no connection became free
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
