// Sends the writes of one turn of the event loop as one batch for each shard, because a batch waits for all its shards.
// A batch is an ordinary idempotent call: it is resent unchanged, and none of its writes returns before its last attempt.
import { execute, executeOne, MOST_CALLS, type Outcome } from "../batch.js";
import type { WriteOptions } from "../call.js";
import { BadRequest, DiskFull, type DistriKVError, Forbidden, isTransient, TooLarge } from "../errors.js";
import type { Nodes } from "../nodes.js";
import { type Operation, operationJson } from "../operations.js";
import { afterThisTask, afterThisTurn, type Stopwatch } from "../time.js";
import { SMALL_BODY_BYTES } from "../transport.js";
import { ShardMap } from "./shard_map.js";
import { StalledKeys } from "./stalled_keys.js";

/** Another write of the batch may have caused these. They show that nothing was written: after a doubt, the error is UnknownOutcome. */
const REFUSALS = [BadRequest, DiskFull, Forbidden, TooLarge];

interface Write {
  readonly operation: Operation & { readonly json: string };
  /** Takes the outcome, or the timeout that is left for sending the write alone. */
  readonly resolve: (answer: Outcome<unknown> | number) => void;
  readonly reject: (error: unknown) => void;
}

interface Batch {
  readonly shard: number;
  readonly writes: Write[];
  /** Of their JSON. It stays small, so that no write waits for another's upload. */
  length: number;
}

/** A copy with the stack of its caller. The writes of a batch may have shared the original. */
function ownError(error: DistriKVError): DistriKVError {
  const Class = error.constructor as typeof DistriKVError;
  return Object.assign(new Class(error.message, "cause" in error ? { cause: error.cause } : {}), error);
}

export class WriteBatcher {
  #waiting: Write[] = [];
  /** The calls of #share() that have not returned. */
  #calls = 0;
  readonly #shards: ShardMap;
  readonly #stalled = new StalledKeys();

  constructor(private readonly nodes: Nodes) {
    this.#shards = new ShardMap(nodes);
  }

  write<T>(operation: Operation<T>, options: WriteOptions): Promise<T> {
    return this.#mayShare(operation, options) ? this.#share(operation) : executeOne(this.nodes, operation, options);
  }

  /** A function as `token` or `nodes` must run before each attempt, in the context of each caller. A lease may be in another shard. */
  #mayShare({ fields }: Operation, { signal, timeoutMs, session, idempotencyKey }: WriteOptions): boolean {
    return this.nodes.exactlyOnce && this.nodes.hasOneRoute && (signal ?? timeoutMs ?? session ?? idempotencyKey ?? fields.lease) === undefined &&
      (fields.value?.length ?? 0) < SMALL_BODY_BYTES;
  }

  async #share<T>(given: Operation<T>): Promise<T> {
    const operation = { fields: given.fields, read: given.read, json: operationJson(given) }; // it may throw, so only here
    // A lone caller should not pay for a turn of the event loop.
    if (this.#waiting.length === 0) (this.#calls === 0 ? afterThisTask : afterThisTurn)(() => { this.#sendWaiting(); });
    this.#calls++;
    try {
      const answer = await new Promise<Outcome<unknown> | number>((resolve, reject) => this.#waiting.push({ operation, resolve, reject }));
      if (typeof answer === "number") {
        const value = await executeOne(this.nodes, operation, { timeoutMs: answer });
        this.#stalled.delete(operation.fields);
        return value;
      }
      if (!answer.ok) throw ownError(answer.error);
      return answer.value as T;
    } finally {
      this.#calls--;
    }
  }

  #sendWaiting(): void {
    const writes = this.#waiting;
    this.#waiting = [];
    const shardOf = writes.length > 1 ? this.#shards.finder() : undefined;
    const open = new Map<number, Batch>();
    for (const write of writes) {
      const { fields, json } = write.operation;
      const shard = shardOf && fields.key?.length ? shardOf(fields.key) : -1;
      if (shard < 0 || this.#stalled.has(shard, fields)) {
        write.resolve(this.nodes.timeoutMs);
        continue;
      }
      let batch = open.get(shard);
      if (!batch || batch.writes.length === MOST_CALLS || batch.length + json.length >= SMALL_BODY_BYTES) {
        if (batch) void this.#send(batch);
        open.set(shard, (batch = { shard, writes: [], length: 0 }));
      }
      batch.writes.push(write);
      batch.length += json.length;
    }
    for (const batch of open.values()) void this.#send(batch);
  }

  async #send({ shard, writes }: Batch): Promise<void> {
    const { timeoutMs } = this.nodes;
    if (writes.length === 1) return writes[0]?.resolve(timeoutMs);
    let started: Stopwatch | undefined;
    try {
      const outcomes = await execute(this.nodes, writes.map(({ operation }) => operation), {}, (turnStarted) => (started = turnStarted));
      const leftMs = Math.max(1, timeoutMs - (started?.elapsedMs ?? 0));
      outcomes.forEach((outcome, index) => {
        const { operation, resolve } = writes[index] as Write;
        if (!outcome.ok && isTransient(outcome.error)) this.#stalled.add(shard, operation.fields);
        resolve(!outcome.ok && REFUSALS.some((refusal) => outcome.error instanceof refusal) ? leftMs : outcome);
      });
    } catch (error) {
      for (const { reject } of writes) reject(error);
    }
  }
}
