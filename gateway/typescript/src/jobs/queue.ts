// A job queue. Adds are puts, and the other requests go to the queue's routes.
import type { Outcome } from "../batch.js";
import type { Bytes, Query } from "../bytes.js";
import { Call, type CallOptions, type Wait, type WriteOptions } from "../call.js";
import { UnknownOutcome } from "../errors.js";
import type { HttpRequest, Nodes, Reply } from "../nodes.js";
import { jobAdd, type JobOptions, type Operation } from "../operations.js";
import { checkedOptions, NO_OPTIONS } from "../options.js";
import { withReservedRequest } from "../request_limit.js";
import { FIRST_CURSOR } from "../scan.js";
import { durationText } from "../time.js";
import type { CallName } from "../trace.js";
import { contentTypeOf, isMissing, waitFor } from "../wait.js";
import type { Adds } from "./adds.js";
import { executeWithJobs, jobPut } from "./batch.js";
import { holderName } from "./holder.js";
import { Job, type Taker } from "./job.js";
import { holdOf, type TakeOptions, type WorkOptions, workSettings } from "./job_options.js";
import { baseOf } from "./layout.js";
import {
  type DeadJob, deadJobOf, type DeadJson, type FoundJob, foundJobOf, type FoundJson, type JobState, type ListedJob, listedJobOf, type ListedJson,
  type QueueStatus, type StatusJson, statusOf,
} from "./lists.js";
import { askQueueRoute, queuePath, type QueueRoute, requireSafePath } from "./routes.js";
import { type Handler, lazyHandler } from "./run.js";
import { Worker } from "./worker.js";

interface Page {
  items?: unknown[];
  revived?: number;
  deleted?: number;
  cursor?: string;
}

const JOB_STATES: unknown[] = ["ready", "held", "delayed"];

export class JobQueue {
  readonly name: string;
  readonly #nodes: Nodes;
  readonly #base: string;
  readonly #adds: Adds;

  /** @internal */
  constructor(nodes: Nodes, name: string, adds: Adds) {
    this.#base = baseOf(name);
    if (name === "." || name === "..") throw new TypeError('the queues "." and ".." cannot be used, because fetch removes them from a URL');
    this.name = name;
    this.#nodes = nodes;
    this.#adds = adds;
  }

  /** Returns the job's id. A job has at most 1 MiB. Concurrent adds share a request, unless they have options of a call. */
  async add(job: Bytes, options: JobOptions & WriteOptions = NO_OPTIONS): Promise<string> {
    return await this.#call("queue_add", checkedOptions("add", options), (traced) => this.#add(jobAdd(this.#base, job, options), traced));
  }

  async #add(add: Operation<string>, options: WriteOptions): Promise<string> {
    if ((options.idempotencyKey ?? undefined) === undefined) return await this.#adds.add(this.name, jobPut(add), options);
    const [outcome] = (await executeWithJobs(this.#nodes, [add], options)) as [Outcome<string>];
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }

  /** Waits until a job is due, and holds it. Returns undefined at the timeout. The caller must extend the hold; work() does that. */
  async take(options: TakeOptions = {}): Promise<Job | undefined> {
    return this.#call("queue_take", checkedOptions("take", options), (traced) => this.#take(traced));
  }

  async #take(options: TakeOptions & CallOptions): Promise<Job | undefined> {
    const { signal, trace } = options;
    const { holdMs, tries } = holdOf(options);
    const taker = this.#taker(holdMs, false);
    const request = { method: "POST", query: { hold: durationText(holdMs), tries }, headers: { "X-Worker": taker.name }, isTake: true } as const;
    // The first take does not wait, so that the client learns at once that the routes are served.
    const ask = async (ms: number): Promise<Reply> =>
      (await this.#ask("take", request, { signal, trace }, { ms: this.#nodes.hasQueues ? ms : 0 })).expect(200, 204);
    const taken = await withReservedRequest(() => waitFor(this.#nodes, options, ask, (reply) => reply.response.status === 200));
    if (!taken) return undefined;
    const [id, receipt] = [taken.header("X-Job-Id"), taken.header("X-Receipt")];
    if (id === undefined || receipt === undefined) throw taken.error();
    return new Job(taker, { id, receipt, try: Number(taken.header("X-Try")), content_type: contentTypeOf(taken) }, taken.body);
  }

  /**
   * Runs the handler for each job, until the signal is aborted and the running handlers have ended. A job is finished when its
   * handler returns, and given back when it throws. Rejects only if a retry cannot help, as without a grant, or with HandlerStuck.
   */
  async work(handler: Handler, options: WorkOptions = {}): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("work() takes a function, and then its options");
    if (Object.prototype.toString.call(handler).includes("Generator")) throw lazyHandler();
    const settings = workSettings(options);
    await withReservedRequest(() => new Worker(this.#taker(settings.holdMs, true), handler, settings).run());
  }

  async status(options: CallOptions = {}): Promise<QueueStatus> {
    return this.#call("queue", checkedOptions("call", options), async (traced) => {
      const reply = await this.#ask("queues", { method: "GET" }, traced);
      const json = reply.json() as StatusJson;
      if (json.ready === undefined) throw reply.error();
      return statusOf(json);
    });
  }

  /** No job is taken until resume(). Adds and running jobs go on. */
  async pause(options: CallOptions = {}): Promise<void> {
    await this.#changePause("PUT", options);
  }

  async resume(options: CallOptions = {}): Promise<void> {
    await this.#changePause("DELETE", options);
  }

  /** Lists jobs without taking them, the ready ones in the order in which they will be taken. The timeout applies to each page. */
  async *jobs(state: JobState = "ready", options: CallOptions = {}): AsyncGenerator<ListedJob, void> {
    if (!JOB_STATES.includes(state)) throw new TypeError('the state must be "ready", "held" or "delayed"; dead() lists the dead jobs');
    for await (const { items = [] } of this.#pages("jobs", "GET", { state }, options)) {
      for (const item of items) yield listedJobOf(item as ListedJson);
    }
  }

  /** The jobs that were set aside. The timeout applies to each page. */
  async *dead(options: CallOptions = {}): AsyncGenerator<DeadJob, void> {
    for await (const { items = [] } of this.#pages("dead", "GET", {}, options)) {
      for (const item of items) yield deadJobOf(item as DeadJson);
    }
  }

  /** Returns the job with its state, or undefined. As cancel() and start() do, it searches the queue, which takes seconds in a long one. */
  async find(id: string, options: CallOptions = {}): Promise<FoundJob | undefined> {
    return this.#search("GET", id, options, (reply) => foundJobOf(reply.expect(200).json() as FoundJson));
  }

  /**
   * Deletes a job that is ready, delayed or dead. Returns false if there is no such job, and throws JobHeld if a worker has it.
   * After UnknownOutcome, a job that is gone was either cancelled or finished.
   */
  async cancel(id: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#search("DELETE", id, options, (reply) => reply.expect(204))) !== undefined;
  }

  /** Ends a job's delay, if it has one. Returns false if there is no such job. Throws JobHeld, or ConditionFailed if it is dead. */
  async start(id: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#search("POST", id, options, (reply) => reply.expect(204))) !== undefined;
  }

  /** Makes a dead job ready, with all its tries. Returns false if there is no such job. */
  async revive(id: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#changeDead("POST", { id: checkedId(id) }, options)) > 0;
  }

  /** Returns their number. Not atomic: call it again after an error. */
  async reviveAll(options: CallOptions = {}): Promise<number> {
    return this.#changeDead("POST", {}, options);
  }

  /** Deletes a dead job. Returns false if there is no such job. */
  async dropDead(id: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#changeDead("DELETE", { id: checkedId(id) }, options)) > 0;
  }

  /** Returns their number. Not atomic: call it again after an error. */
  async dropAllDead(options: CallOptions = {}): Promise<number> {
    return this.#changeDead("DELETE", {}, options);
  }

  #call<Options extends CallOptions, T>(name: CallName, options: Options, work: (traced: Options) => Promise<T>): Promise<T> {
    return this.#nodes.observer.run({ name, key: this.name }, options, work);
  }

  #changePause(method: "PUT" | "DELETE", options: CallOptions): Promise<Reply> {
    return this.#call("queue", checkedOptions("call", options), async (traced) => (await this.#ask("paused", { method }, traced)).expect(204));
  }

  #search<T>(method: "GET" | "DELETE" | "POST", id: string, options: CallOptions, read: (reply: Reply) => T): Promise<T | undefined> {
    const request = { method, path: queuePath("jobs", this.name), query: { id: checkedId(id) }, isSearch: true };
    return this.#call("queue", checkedOptions("call", options), async (traced) => {
      await requireSafePath(this.#nodes, this.name, traced);
      const call = new Call(this.#nodes, method === "GET" ? "harmless" : "idempotent", traced);
      const reply = await askQueueRoute(this.#nodes, call, request);
      if (!isMissing(reply)) return read(reply);
      if (method !== "GET" && call.isInDoubt) throw new UnknownOutcome("the job is gone, but an earlier attempt may have succeeded");
      return undefined;
    });
  }

  #taker(holdMs: number, isWorker: boolean): Taker {
    return { nodes: this.#nodes, queue: this.name, name: holderName(), holdMs, isWorker };
  }

  async #changeDead(method: "POST" | "DELETE", query: Query, options: CallOptions): Promise<number> {
    let count = 0;
    for await (const page of this.#pages("dead", method, query, options)) count += page.revived ?? page.deleted ?? 0;
    return count;
  }

  async *#pages(route: QueueRoute, method: HttpRequest["method"], query: Query, options: CallOptions): AsyncGenerator<Page, void> {
    checkedOptions("call", options);
    let cursor = method === "GET" ? undefined : FIRST_CURSOR;
    do {
      const request = { method, query: { ...query, cursor } };
      const page = await this.#call("queue", options, async (traced): Promise<Page> => {
        const reply = await this.#ask(route, request, traced);
        if (isMissing(reply)) return {};
        const json = reply.json() as Page;
        if ((json.items ?? json.revived ?? json.deleted) === undefined) throw reply.error();
        return json;
      });
      yield page;
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** A take whose reply is lost counts as harmless, because its job returns. */
  async #ask(route: QueueRoute, request: Omit<HttpRequest, "path">, options: CallOptions, wait?: Wait): Promise<Reply> {
    await requireSafePath(this.#nodes, this.name, options);
    const call = new Call(this.#nodes, wait || request.method === "GET" ? "harmless" : "idempotent", options, wait);
    return askQueueRoute(this.#nodes, call, { ...request, path: queuePath(route, this.name) });
  }
}

/** Without an id, the request would apply to all dead jobs, or list the ready ones. */
function checkedId(given: unknown): string {
  if (typeof given === "string" && given !== "") return given;
  throw new TypeError(`expected a job's id, not ${String(given)}`);
}
