// Sends a queue's adds of one turn of the event loop as one atomic batch, for which the node stores only one idempotent result.
import { executeAtomically, executeOne } from "../batch.js";
import type { CallOptions } from "../call.js";
import { DistriKVError, InternalError, isTransient } from "../errors.js";
import type { Nodes } from "../nodes.js";
import type { Operation } from "../operations.js";
import { randomKey } from "../random.js";
import { Trace } from "../trace.js";

/** Larger batches save no more CPU time, and take longer to answer. */
const MOST_ADDS = 256;
/** Of a batch's jobs together, so that a large one delays no small one. */
const MOST_LENGTH = 256 << 10;

interface Batch {
  readonly puts: Operation<string>[];
  length: number;
  /** If one of its adds has one. */
  trace?: Trace;
  /** False if each add must be sent alone. */
  readonly isStored: Promise<boolean>;
}

export class Adds {
  /** The batches that can take more adds, by their queue. */
  readonly #open = new Map<string, Batch>();

  /** `defer` calls back when a batch is due. Without it, callers may differ in their credentials or nodes, and share no request. */
  constructor(private readonly nodes: Nodes, private readonly defer: ((callback: () => void) => void) | undefined) {}

  /** Takes a put that has its job's key. It always gets an idempotency key, or a resend could revive a job that was finished meanwhile. */
  async add(queue: string, put: Operation<string>, { signal, timeoutMs, session, trace }: CallOptions): Promise<string> {
    const length = put.fields.value?.length ?? 0;
    if (this.defer && !signal && timeoutMs === undefined && !session && length <= MOST_LENGTH) {
      const open = this.#open.get(queue);
      const batch = open && open.puts.length < MOST_ADDS && open.length + length <= MOST_LENGTH ? open : this.#newBatch(queue, this.defer);
      batch.puts.push(put);
      batch.length += length;
      if (trace) batch.trace ??= new Trace();
      try {
        if (await batch.isStored) return put.read({ status: 201 });
      } finally {
        if (batch.trace) trace?.adopt(batch.trace);
      }
    }
    return executeOne(this.nodes, put, { signal, timeoutMs, session, trace, idempotencyKey: randomKey() });
  }

  #newBatch(queue: string, defer: (callback: () => void) => void): Batch {
    const batch: Batch = { puts: [], length: 0, isStored: new Promise<void>(defer).then(() => this.#send(queue, batch)) };
    this.#open.set(queue, batch);
    return batch;
  }

  async #send(queue: string, { puts, trace }: Batch): Promise<boolean> {
    this.#open.delete(queue);
    if (puts.length === 1) return false;
    try {
      await executeAtomically(this.nodes, puts, { trace, idempotencyKey: randomKey() });
      return true;
    } catch (error) {
      // A refusal may be for one job. It shows that nothing was written: after an attempt in doubt, a call ends with one of these.
      if (!(error instanceof DistriKVError) || isTransient(error) || error instanceof InternalError) throw error;
      return false;
    }
  }
}
