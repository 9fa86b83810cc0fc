// The request of a worker: it finishes some jobs and takes others, in one commit.
import { jsonIn } from "../bytes.js";
import { Call, type CallOptions } from "../call.js";
import type { HttpRequest } from "../nodes.js";
import { slotOf } from "../slots.js";
import { durationText } from "../time.js";
import { UNTYPED } from "../wait.js";
import { Job, type TakenJson, type Taker } from "./job.js";
import { baseOf } from "./layout.js";
import { askQueueRoute, queuePath, requireSafePath } from "./routes.js";

/** Of the receipts and of the new jobs in one request. */
export const MOST_JOBS = 256;

export interface Exchanged {
  /** An HTTP status for each finish. */
  finished: number[];
  jobs: Job[];
}

export class Exchange {
  /** Built once, because a worker sends little else. */
  readonly #target: string;
  readonly #slot: number;
  #isPathSafe = false;

  constructor(private readonly taker: Taker, tries: number) {
    const { queue } = taker;
    this.#target = `${queuePath("take", queue)}?raw=true&hold=${durationText(taker.holdMs)}&tries=${String(tries)}`;
    this.#slot = slotOf(baseOf(queue));
  }

  /**
   * Only a request without finishes can wait. It is harmless to repeat: finishes commit once, and the jobs of a lost reply return.
   * A repeated finish takes no jobs, because the worker may have stopped meanwhile, or its holds may have ended.
   */
  send(done: readonly Job[], count: number, options: CallOptions, waitMs = 0): Promise<Exchanged> {
    const subject = { name: done.length > 0 ? "queue_finish" : "queue_take", key: this.taker.queue } as const;
    return this.taker.nodes.observer.run(subject, options, (traced) => this.#send(done, count, traced, waitMs));
  }

  async #send(done: readonly Job[], count: number, options: CallOptions, waitMs: number): Promise<Exchanged> {
    const { signal, trace } = options;
    const { nodes, name } = this.taker;
    if (!this.#isPathSafe) await requireSafePath(nodes, this.taker.queue, { signal, trace });
    this.#isPathSafe = true;
    const request: HttpRequest = { method: "POST", path: `${this.#target}&count=${String(count)}`, headers: { "X-Worker": name },
      body: done.map(({ receipt }) => receipt).join("\n"), isTake: true, outlastsAbort: done.length === 0, slot: this.#slot };
    const onFailure: CallOptions["onFailure"] = (error) => {
      if (done.length > 0) request.path = `${this.#target}&count=0`;
      options.onFailure?.(error);
    };
    // A finish is urgent, or it would queue behind the calls of handlers.
    const call = new Call(nodes, "harmless", { signal, trace, onFailure, isUrgent: done.length > 0 }, done.length > 0 ? undefined : { ms: waitMs });
    const reply = await askQueueRoute(nodes, call, request);
    // The values follow the line of JSON.
    const { body } = reply;
    let at = body.indexOf("\n".charCodeAt(0)) + 1;
    const { finished = [], jobs } = jsonIn([body.subarray(0, at)]) as { finished?: number[]; jobs?: (TakenJson & { size: number })[] };
    if (jobs?.reduce((bytes, { size }) => bytes + size, at) !== body.length || finished.length !== done.length) throw reply.error();
    for (const json of jobs) if (json.content_type === UNTYPED) json.content_type = undefined; // as from take()
    return { finished, jobs: jobs.map((json) => new Job(this.taker, json, body.slice(at, (at += json.size)))) };
  }
}
