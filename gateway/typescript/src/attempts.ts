// The requests of one call that are still open. One that was silent stays open beside its retry, so that a late answer counts.
import { hasRequestLimit } from "./request_limit.js";
import type { Stopwatch } from "./time.js";
import type { Trace } from "./trace.js";
import type { Incoming, Route, Transfer } from "./transport.js";

export interface Attempt {
  readonly node: string;
  /** The path, which may have a key or a receipt. */
  readonly path: string;
  readonly sent: Stopwatch;
  readonly transfer: Transfer;
}

export class Attempts {
  /** Whether a node has answered. If the call goes on, that node could not serve it. */
  hasAnswer = false;
  /** Whether a large request or any answer is in transit. The call may then be slow without a fault. */
  usesLink = false;
  /** The nodes that the call has asked, the most recent one last. */
  readonly asked = new Set<string>();
  /** The node of the latest attempt. Undefined if the client has held that attempt back. */
  node: string | undefined;
  /** The node that was chosen, but had no stream. The plain request goes there too, or that node would always lose its turn. */
  unasked: string | undefined;
  /** Of the latest attempt. */
  route: Route | undefined;
  /** For all further attempts, whatever the credentials file holds. */
  keptToken: string | undefined;
  /** How the next attempt may travel. "stream": the call has a turn only for that. */
  way: "stream" | "either" | "plain" = "either";
  /** The nodes that have left an attempt unanswered. */
  readonly silent: string[] = [];
  #answered: Attempt | undefined;
  #current: Attempt | undefined;
  /** At most three, because the patience starts at a quarter of the timeout and doubles. */
  #overdue: Attempt[] = [];
  /** Set while firstAnswer() waits. */
  #interrupt: ((reason: unknown) => void) | undefined;

  constructor(readonly trace: Trace | undefined) {}

  /** The overdue attempt that hasLateAnswer() has found, unless it has been read. It saves the next request. */
  get answered(): Attempt | undefined {
    return this.#overdue.find((attempt) => attempt === this.#answered);
  }

  get awaitsHeaders(): boolean {
    return this.#interrupt !== undefined;
  }

  /** Waits for the headers of `attempt`, or for a success of an overdue one. Ends the others, so that only one body is sent. */
  async firstAnswer(attempt: Attempt): Promise<[Attempt, Incoming]> {
    this.#current = attempt;
    this.node = attempt.node;
    this.unasked = undefined;
    this.asked.delete(attempt.node);
    this.asked.add(attempt.node);
    const answer = await new Promise<[Attempt, Incoming]>((resolve, reject) => {
      this.#interrupt = reject;
      attempt.transfer.response.then((response) => { resolve([attempt, response]); }, reject);
      for (const late of this.#overdue) {
        late.transfer.response.then((response) => { if (response.status < 300) resolve([late, response]); }, () => undefined);
      }
    });
    this.#interrupt = undefined;
    this.hasAnswer = this.usesLink = true;
    this.node = answer[0].node;
    [this.#current] = answer;
    if (answer[1].status < 300) {
      for (const other of [attempt, ...this.#overdue.splice(0)]) if (other !== this.#current) other.transfer.abort();
    }
    return answer;
  }

  /** Makes firstAnswer() or the read of the body reject with `reason`. With `mayStayOpen`, an attempt without headers becomes overdue. */
  interrupt(reason: unknown, mayStayOpen: boolean): void {
    this.#interrupt?.(reason);
    if (mayStayOpen && this.#interrupt && this.#current && !hasRequestLimit()) this.#overdue.push(this.#current);
    else this.#current?.transfer.abort(reason);
    this.#current = undefined;
  }

  /** True once an overdue attempt is `answered`. False once all of them have ended otherwise. */
  async hasLateAnswer(): Promise<boolean> {
    return Promise.any(this.#overdue.map(async (attempt) => {
      if ((await attempt.transfer.response).status >= 300) {
        attempt.transfer.abort();
        throw new Error("refused");
      }
      this.#answered = attempt;
      return true;
    })).catch(() => false);
  }

  /** Call it when the call is over, and end each of these. */
  takeOverdue(): Transfer[] {
    return this.#overdue.splice(0).map(({ transfer }) => transfer);
  }
}
