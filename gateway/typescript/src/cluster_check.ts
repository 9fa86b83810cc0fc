// Keeps requests from a node of another cluster, which may have taken over an address. fetch does not show its connections,
// so a check counts for a short time instead of for one connection.
import { jsonIn } from "./bytes.js";
import { type ErrorJson, errorOf, isTransient, Unavailable } from "./errors.js";
import { KnownCluster, type Lineage } from "./lineage.js";
import type { Layout } from "./primaries.js";
import { readBody } from "./silence.js";
import { Stopwatch, unlessAborted } from "./time.js";
import type { Incoming, Outgoing, Transfer, Transport } from "./transport.js";

/** An address rarely changes hands faster, and a busy client asks each node only this often. */
const VALID_MS = 2000;
/** Behind a load balancer, a connection that is silent for this long may lead to a frozen node. So new calls no longer wait for it. */
export const LATE_CONNECTION_MS = 250;

/** The request has not left the client. */
export class NotSent extends Error {
  /** `isRefusal`: the cause is an error for the caller, and not one of the network. */
  constructor(cause: unknown, readonly isRefusal: boolean) {
    super("not sent", { cause });
  }
}

interface Check {
  readonly node: string;
  readonly started: Stopwatch;
  readonly transfer: Transfer;
  /** Rejects with NotSent. */
  readonly verdict: Promise<void>;
  hasPassed: boolean;
  waiters: number;
}

type Answer = Partial<Lineage> & Layout & { error?: Partial<ErrorJson> };

export function topologyRequest({ node, headers: { Authorization } }: Pick<Outgoing, "node" | "headers">): Outgoing {
  return { method: "GET", node, target: "/v1/topology", headers: Authorization ? { Authorization } : {} };
}

export class ClusterCheck {
  /** Whether a node has answered a check. */
  hasAnswer = false;
  readonly #cluster: KnownCluster;
  /** The last one for each node and token, unless it has failed. A refusal of one caller's token says nothing to the others. */
  readonly #checks = new Map<string, Check>();

  /** `onMember` gets the answer to each check that has passed. */
  constructor(private readonly transport: Transport, urls: () => readonly string[],
    private readonly onMember: (node: string, layout: Layout) => void) {
    this.#cluster = new KnownCluster(urls);
  }

  /** Calls `start` once the request's node has passed a check. `response` may reject with NotSent. */
  send(request: Outgoing, start: () => Transfer): Transfer {
    const name = `${request.node} ${request.headers.Authorization ?? ""}`;
    const check = this.#checkOf(name, request);
    if (check.hasPassed) return start();
    const ended = new AbortController();
    let transfer: Transfer | undefined;
    const sendLater = async (): Promise<Incoming> => {
      await this.#await(name, check, ended.signal);
      try {
        ended.signal.throwIfAborted();
        transfer = start();
      } catch (cause) {
        throw new NotSent(cause, true);
      }
      return transfer.response;
    };
    return {
      response: sendLater(),
      get isUnsent() { return !transfer; },
      get isShared() { return transfer?.isShared; },
      get progress() { return transfer?.progress; },
      noteSilence() { (transfer ?? check.transfer).noteSilence?.(); },
      halfClose: () => transfer?.halfClose?.() ?? false,
      abort(reason) {
        ended.abort(reason);
        transfer?.abort(reason);
      },
    };
  }

  /** Call it when a node has failed, because its address may now be free. */
  forget(node: string): void {
    for (const [name, check] of this.#checks) if (check.node === node) this.#checks.delete(name);
  }

  #checkOf(name: string, request: Outgoing): Check {
    const { node } = request;
    const last = this.#checks.get(name);
    if (last && last.started.elapsedMs < (last.hasPassed ? VALID_MS : LATE_CONNECTION_MS)) return last;
    for (const [other, { started }] of this.#checks) if (started.elapsedMs >= VALID_MS) this.#checks.delete(other);
    const transfer = this.transport(topologyRequest(request));
    const check = { node, started: new Stopwatch(), transfer, verdict: this.#judge(node, transfer), hasPassed: false, waiters: 0 };
    this.#checks.set(name, check);
    return check;
  }

  /** A check ends with its last waiter, so it keeps no process alive. */
  async #await(name: string, check: Check, signal: AbortSignal): Promise<void> {
    check.waiters++;
    try {
      await unlessAborted(check.verdict, signal);
      check.hasPassed = true;
      if (this.#checks.get(name)?.hasPassed === false) this.#checks.set(name, check); // on a slow link, each check is late
    } finally {
      if (--check.waiters === 0 && !check.hasPassed) {
        check.transfer.abort();
        if (this.#checks.get(name) === check) this.#checks.delete(name);
      }
    }
  }

  /** Accepts a proxy's own answer, because a proxy may forward only some routes, and a lasting refusal, which the request will get too. */
  async #judge(node: string, transfer: Transfer): Promise<void> {
    try {
      const response = await transfer.response;
      const { error: { code, message = "" } = {}, ...reported }: Answer = jsonIn(await readBody(response));
      const isLineage = typeof reported.id === "string" && typeof reported.version === "number";
      this.hasAnswer ||= isLineage || code !== undefined;
      const refusal = isLineage ? this.#cluster.admit(node, reported as Lineage) : undefined;
      if (refusal !== undefined) throw new Unavailable(`${node} ${refusal}`);
      if (isLineage) this.onMember(node, reported);
      if (code !== undefined && isTransient(errorOf(response.status, { code, message }))) {
        throw new Unavailable(`cannot identify the cluster of ${node}: ${message}`);
      }
    } catch (cause) {
      this.#cluster.noteFailedCheck(node);
      throw new NotSent(cause, cause instanceof Unavailable);
    }
  }
}
