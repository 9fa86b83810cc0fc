// A job queue. Adds are puts, and the other requests go to the queue's routes.
import type { Outcome } from "../batch.js";
import { type Bytes, fromJsonField, percentEncoded, type Query } from "../bytes.js";
import { Call, type CallOptions, randomKey, type Wait, type WriteOptions } from "../call.js";
import type { EntryJson } from "../entry.js";
import { BadRequest } from "../errors.js";
import type { HttpRequest, Nodes, Reply } from "../nodes.js";
import { type JobOptions, op } from "../operations.js";
import { checkedOptions } from "../options.js";
import { survivesPath } from "../path_check.js";
import { withReservedRequest } from "../request_limit.js";
import { durationText } from "../time.js";
import { isMissing, waitFor, type WaitOptions } from "../wait.js";
import { executeWithJobs } from "./batch.js";
import { Job, StoredJob } from "./job.js";
import { type Hold, holdOf, type TakeOptions, type WorkOptions, workSettings } from "./job_options.js";
import { baseOf } from "./layout.js";
import { askQueueRoute } from "./routes.js";
import { type Handler, Worker } from "./worker.js";

export interface QueueStatus {
  /** Due, and not held. */
  ready: number;
  held: number;
  delayed: number;
  /** Set aside after their last try. */
  dead: number;
  /** Of the jobs that are due or held, if there is one. */
  oldestAgeMs: number | undefined;
  /** Whether a count has stopped at 10,000. */
  capped: boolean;
}

interface DeadPage {
  items?: (EntryJson & { id: string })[];
  revived?: number;
  deleted?: number;
  cursor?: string;
}

export class JobQueue {
  readonly name: string;
  readonly #nodes: Nodes;
  readonly #encodedName: string;

  /** @internal */
  constructor(nodes: Nodes, name: string) {
    baseOf(name);
    if (name === "." || name === "..") throw new TypeError('the queues "." and ".." cannot be used, because fetch removes them from a URL');
    this.name = name;
    this.#nodes = nodes;
    this.#encodedName = percentEncoded(name);
  }

  /** Returns the job's id. A job has at most 1 MiB. */
  async add(job: Bytes, options: JobOptions & WriteOptions = {}): Promise<string> {
    const { delayMs, contentType } = checkedOptions("add", options);
    const add = op.addJob(this, job, { delayMs, contentType });
    const [outcome] = (await executeWithJobs(this.#nodes, [add], options, randomKey())) as [Outcome<string>];
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }

  /** Waits until a job is due, and holds it. Returns undefined at the timeout. The caller must extend the hold; work() does that. */
  async take(options: TakeOptions = {}): Promise<Job | undefined> {
    return withReservedRequest(() => this.#take(holdOf(checkedOptions("take", options)), options));
  }

  /**
   * Runs the handler for each job, until the signal is aborted and the running handlers have ended. A job is finished when its
   * handler returns, and given back when it throws. Rejects only if a retry cannot help, as without a grant.
   */
  async work(handler: Handler, options: WorkOptions = {}): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("work() takes a function, and then its options");
    const settings = workSettings(options);
    await new Worker({ name: this.name, nodes: this.#nodes, take: (wait) => this.#take(settings, wait) }, handler, settings).run();
  }

  async status(options: CallOptions = {}): Promise<QueueStatus> {
    const reply = await this.#ask({ method: "GET", path: "/v1/queues/" }, checkedOptions("call", options));
    const json = reply.json() as Partial<QueueStatus> & { oldest_age_ms?: number };
    const { ready, held = 0, delayed = 0, dead = 0, capped = false } = json;
    if (ready === undefined) throw reply.error();
    return { ready, held, delayed, dead, oldestAgeMs: json.oldest_age_ms, capped };
  }

  /** The jobs that were set aside. The timeout applies to each page. */
  async *dead(options: CallOptions = {}): AsyncGenerator<StoredJob, void> {
    for await (const { items = [] } of this.#deadPages("GET", {}, options)) {
      for (const item of items) yield new StoredJob(item.id, fromJsonField(item.value, item.value_b64) ?? "", item.content_type);
    }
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

  async #take({ holdMs, tries }: Hold, options: WaitOptions): Promise<Job | undefined> {
    const request = { method: "POST", path: "/v1/take/", query: { hold: durationText(holdMs), tries }, isTake: true } as const;
    // The first take does not wait, so that the client learns at once that the routes are served.
    const ask = async (ms: number): Promise<Reply> =>
      (await this.#ask(request, { signal: options.signal }, { ms: this.#nodes.hasQueues ? ms : 0 })).expect(200, 204);
    const taken = await waitFor(this.#nodes, options, ask, (reply) => reply.response.status === 200);
    return taken && new Job(this.#nodes, taken, holdMs);
  }

  async #changeDead(method: "POST" | "DELETE", query: Query, options: CallOptions): Promise<number> {
    let count = 0;
    for await (const page of this.#deadPages(method, query, options)) count += page.revived ?? page.deleted ?? 0;
    return count;
  }

  async *#deadPages(method: HttpRequest["method"], query: Query, options: CallOptions): AsyncGenerator<DeadPage, void> {
    checkedOptions("call", options);
    let cursor: string | undefined;
    do {
      const reply = await this.#ask({ method, path: "/v1/dead/", query: { ...query, cursor } }, options);
      if (isMissing(reply)) return;
      const page = reply.json() as DeadPage;
      if ((page.items ?? page.revived ?? page.deleted) === undefined) throw reply.error();
      yield page;
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** Appends the queue's name to the path. A take whose reply is lost counts as harmless, because its job returns. */
  async #ask(request: HttpRequest, options: CallOptions, wait?: Wait): Promise<Reply> {
    if (!await survivesPath(this.#nodes, this.name, options)) {
      throw new BadRequest(`a proxy may change the queue's name ${JSON.stringify(this.name)} in a URL; avoid "//", "/./" and "/../" in it`);
    }
    const call = new Call(this.#nodes, wait || request.method === "GET" ? "harmless" : "idempotent", options, wait);
    return askQueueRoute(this.#nodes, call, { ...request, path: request.path + this.#encodedName });
  }
}

/** Without an id, the request would apply to all dead jobs. */
function checkedId(given: unknown): string {
  if (typeof given === "string" && given !== "") return given;
  throw new TypeError(`expected a job's id, not ${String(given)}`);
}
