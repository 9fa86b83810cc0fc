// Sends the gets of one turn of the event loop as a batch. The batch has one attempt, and delivers only values and missing keys.
// After anything else a get is sent alone, so its retries and its error never depend on other gets.
// The options `token` and `nodes` may depend on the caller's async context, so each get reads them, and is sent alone, from its own call.
import { batchOf, batchRequest, executeOne, MOST_CALLS, resultsOf } from "../batch.js";
import { Call, type ReadOptions } from "../call.js";
import type { Needs } from "../lanes.js";
import { checkedTimeout, type Nodes } from "../nodes.js";
import type { Operation, ResultJson } from "../operations.js";
import { Silence } from "../silence.js";
import { afterThisTurn, onAbort, type Stopwatch, unlessAborted } from "../time.js";
import type { Route } from "../transport.js";
import type { Session } from "../versions.js";
import { StalledShards } from "./stalled_shards.js";

/** A batch waits for all its shards, so a dead one delays the other gets by this long. */
const BRIEF_SILENCE_MS = 250;

interface Get {
  operation: Operation;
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

function needsOf(operation: Operation, { fromReplica }: ReadOptions): Needs {
  return { kind: fromReplica ? "replica read" : "read", operations: [operation] };
}

export class GetBatcher {
  /** The batches that can take more gets: by session, and then by the route and the other options. */
  readonly #open = new Map<Session | undefined, Map<number | string, Batch>>();
  readonly #stalled: StalledShards;
  /** Of a batch that has ended without an abort. A new one costs as much CPU time as several gets. */
  #spare: AbortController | undefined;

  constructor(private readonly nodes: Nodes) {
    this.#stalled = new StalledShards(nodes);
  }

  async get<T>(operation: Operation<T>, options: ReadOptions): Promise<T> {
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
    const mode = fromReplica ? -timeoutMs : timeoutMs; // a number is a much cheaper key than a new string
    const name = route ? `${String(mode)} ${JSON.stringify(route)}` : mode;
    const ofSession = this.#open.get(session) ?? new Map<number | string, Batch>();
    const open = ofSession.get(name);
    if (open && open.gets.length < MOST_CALLS) return open;
    const batch: Batch = { options: { session, fromReplica, timeoutMs }, route, gets: [] };
    this.#open.set(session, ofSession.set(name, batch));
    afterThisTurn(() => {
      this.#open.delete(session);
      this.#send(batch);
    });
    return batch;
  }

  #send({ options, route, gets: all }: Batch): void {
    const wanted = all.filter(({ signal }) => !signal?.aborted);
    // Right after a stall, its cause is unknown. It may also be a far node, or a key that a transaction holds.
    const mayBatch = wanted.length > 1 && !this.nodes.turns.expectsReadStalls;
    const gets: Get[] = [];
    for (const get of wanted) {
      if (mayBatch && !this.#stalled.has(needsOf(get.operation, options))) gets.push(get);
      else get.resolve(options.timeoutMs);
    }
    if (gets.length > 1) void this.#sendTogether({ options, route, gets });
    else gets[0]?.resolve(options.timeoutMs);
  }

  async #sendTogether({ options, route, gets }: Batch): Promise<void> {
    const { session, timeoutMs } = options;
    const end = this.#spare ?? new AbortController();
    this.#spare = undefined;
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
      const request = Object.assign(batchRequest(this.nodes, batchOf(this.nodes, operations, false, options)),
        { route, needs: { kind: "read", operations: [], givesUpEarly: true }, onTurn, onHeaders: () => { sent?.silence.stop(); } });
      const call = new Call(this.nodes, "harmless", { session, timeoutMs, signal: end.signal });
      results = await call.run(request, (reply) => resultsOf(reply, operations), 0);
    } catch (error) {
      if (sent) void this.#stalled.noteFailure(operations.map((operation) => needsOf(operation, options)), route);
      else for (const { reject } of gets) reject(error); // no connection became free
    }
    for (const cancel of cancels) cancel?.();
    sent?.silence.stop();
    if (!end.signal.aborted) this.#spare = end;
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
