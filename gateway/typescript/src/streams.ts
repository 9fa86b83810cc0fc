// What the client needs from the stream: one connection to a node that carries many calls. Only the client for Node has it.
import type { Operation, ResultJson } from "./operations.js";
import type { Incoming, Outgoing, Transfer } from "./transport.js";
import type { Session } from "./versions.js";

/** What POST /v1/batch takes. */
export interface Batch {
  readonly operations: readonly Operation[];
  readonly atomic: boolean;
  readonly kind: "read" | "replica read" | "write";
  readonly fromReplica: boolean;
  readonly ack: "committed" | "local" | undefined;
  readonly idempotencyKey: string | undefined;
  readonly session: Session | undefined;
}

/** A batch in the form that the stream carries. */
export interface StreamCall {
  readonly batch: Batch;
  readonly body: unknown;
  /** An upper bound. */
  readonly bytes: number;
}

/** Nothing was done, and the node is not at fault: send the call as a plain request. */
export class NotCarried extends Error {}

export interface StreamAnswer extends Incoming {
  /** Only if each is a success or a missing key. */
  readonly successes: ResultJson[] | undefined;
}

export interface StreamTransfer extends Transfer {
  /** Called once: with the results if all are successes, and otherwise after any other end, or after 0.1 to 0.2 s without one. */
  onNews: ((successes: ResultJson[] | undefined) => void) | undefined;
}

export interface Stream {
  /** Whether it is open, and new calls should use it. */
  readonly isReady: boolean;
  /** The node's, as of its last message. */
  readonly topologyVersion: number;
  /** The node does not start a write after `timeoutMs`. `response` may reject with NotCarried or NotSent. */
  send(call: StreamCall, timeoutMs: number): StreamTransfer;
}

export interface Streams {
  /** Undefined for a batch that needs a plain request. */
  callOf(batch: Batch): StreamCall | undefined;
  /** The stream to that node with that token, which may still be opening. Undefined while calls should not wait for one. */
  to(target: Pick<Outgoing, "node" | "headers">): Stream | undefined;
}
