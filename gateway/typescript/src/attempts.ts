// The requests of one call that are still open. One that was silent stays open beside its retry, so that a late answer counts.
import type { Stopwatch } from "./time.js";
import type { Incoming, Transfer } from "./transport.js";

export interface Attempt {
  readonly node: string;
  readonly url: string;
  readonly sent: Stopwatch;
  readonly transfer: Transfer;
}

export class Attempts {
  /** Whether a node has answered. If the call goes on, that node could not serve it. */
  hasAnswer = false;
  /** The nodes that the call has asked, the most recent one last. */
  readonly asked = new Set<string>();
  #current: Attempt | undefined;
  /** At most three, because the patience starts at a quarter of the timeout and doubles. */
  #overdue: Attempt[] = [];
  /** Set while firstAnswer() waits. */
  #interrupt: ((reason: unknown) => void) | undefined;

  /** Waits for the headers of `attempt`, or for a success of an overdue one. Ends the others, so that only one body is sent. */
  async firstAnswer(attempt: Attempt): Promise<[Attempt, Incoming]> {
    this.#current = attempt;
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
    this.hasAnswer = true;
    [this.#current] = answer;
    if (answer[1].status < 300) {
      for (const other of [attempt, ...this.#overdue.splice(0)]) if (other !== this.#current) other.transfer.abort();
    }
    return answer;
  }

  /** Ends the current attempt: firstAnswer() or the read of its body rejects with `reason`. */
  abort(reason: unknown): void {
    this.#interrupt?.(reason);
    this.#current?.transfer.abort(reason);
  }

  /** Like abort(), but an attempt that has no headers yet stays open. */
  setAside(reason: unknown): void {
    if (this.#interrupt && this.#current) {
      this.#overdue.push(this.#current);
      this.#current = undefined;
    }
    this.abort(reason);
  }

  /** Ends the overdue attempts. Call it when the call is over. */
  close(): void {
    for (const { transfer } of this.#overdue) transfer.abort();
  }
}
