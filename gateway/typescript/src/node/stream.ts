// One connection that carries many calls. It makes single attempts: call.ts retries them, and nodes.ts notices a silent node.
import type { Agent } from "node:http";
import { LATE_CONNECTION_MS, NotSent } from "../cluster_check.js";
import { Unavailable } from "../errors.js";
import { SLOWEST_BYTES_PER_S } from "../silence.js";
import { NotCarried, type Stream, type StreamCall, type StreamTransfer } from "../streams.js";
import { afterThisTask, afterThisTurn, Stopwatch } from "../time.js";
import type { Outgoing } from "../transport.js";
import { STALL_MS } from "../turns.js";
import { CarriedCall, type Carrier } from "./carried_call.js";
import { IDLE_CONNECTION_MS } from "./http_transport.js";
import {
  Answer, callValue, CANCEL_BYTES, cancelValue, CLOSE_CODES, idOf, MOST_MESSAGE_BYTES, packed, type Reply, unpacked,
} from "./stream_format.js";
import { type SocketEvents, StreamSocket } from "./stream_socket.js";

/** Also the pause after a refused upgrade. */
const LONGEST_PATIENCE_MS = 60_000;

/** On all streams of the process. */
let openCalls = 0;

/** A "retired" stream takes no new calls, and closes after its last one. A "failed" one has never opened. */
type State = "opening" | "open" | "retired" | "closed" | "failed";

export class NodeStream implements Stream, Carrier, SocketEvents {
  state: State = "opening";
  topologyVersion = 0;
  /** Its age while it opens, then its idle time, and at last the time since its end. It is no measure of the node's silence. */
  since = new Stopwatch();
  readonly #node: string;
  readonly #socket: StreamSocket;
  /** The open ones, by their id. */
  readonly #calls = new Map<number, CarriedCall>();
  #lastId = 0;
  /** For the next message: calls, and the ids of cancelled ones. */
  #outbox: (CarriedCall | number)[] = [];
  /** The node's clock minus performance.now(), or less. */
  #clockOffsetMs = 0;
  #openingMs = 0;
  /**
   * Whether the node is of use: since the upgrade, or the first call after the last success, was sent. A node that is cut off from
   * its cluster still answers pings. It counts ticks, because a blocked event loop is not the node's fault.
   */
  #unservedMs: number | undefined = 0;
  /**
   * Whether the link delivers: since the first call or cancel of a write that was sent after the node's last message or pong.
   * A node that is only slow needs no reset. It counts ticks too.
   */
  #unheardMs: number | undefined;
  /** Whether the cancel of a write is among those. */
  #hasUnheardCancel = false;
  /** Of the calls that are sent and open. */
  #openBytes = 0;
  /** The lowest id that has succeeded since the last tick. */
  #oldestServed = Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The function that has set it. A test may have removed its fake timers since, which then never fire. */
  #timerSource: unknown;

  /** New calls leave it if it has served none for `patienceMs`. Each failure doubles that, and a prompt success resets it. */
  constructor(target: Pick<Outgoing, "node" | "headers">, agent: Agent | undefined, public patienceMs = LATE_CONNECTION_MS) {
    this.#node = target.node;
    this.#socket = new StreamSocket(target, agent, this);
    this.#setTimer();
  }

  /** The timer is not enough: it is late in a process that was suspended. */
  get isReady(): boolean {
    if (this.state === "open" && (this.#isIdle || !this.#socket.isOpen)) this.#retire();
    return this.state === "open";
  }

  /** Whether it has been opening for so long that new calls should not wait for it. */
  get isLate(): boolean {
    return this.state === "opening" && (this.#unservedMs ?? 0) > this.patienceMs;
  }

  get #isIdle(): boolean {
    return this.#calls.size === 0 && this.since.elapsedMs >= IDLE_CONNECTION_MS;
  }

  /** Whether a cancelled write may be waiting for a broken link. The node has had two ticks to answer a ping. */
  get #holdsCancelledWrite(): boolean {
    return this.#hasUnheardCancel && (this.#unheardMs ?? 0) > 2 * (STALL_MS + this.#openingMs);
  }

  /** REQUIRES: it is ready or opening. */
  send(call: StreamCall, timeoutMs: number): StreamTransfer {
    const carried = new CarriedCall(this, ++this.#lastId, call, timeoutMs);
    if (this.#timerSource !== setTimeout) this.#setTimer();
    if (this.#calls.size === 0) this.#socket.keepProcessAlive(true);
    this.#calls.set(carried.id, carried);
    // A lone caller should not pay for a turn of the event loop.
    if (this.#outbox.push(carried) === 1) (openCalls === 0 ? afterThisTask : afterThisTurn)(this.#flush);
    openCalls++;
    return carried;
  }

  /** A write's cancel must reach the node before it starts that write, which could otherwise replace a later one. */
  cancel(carried: CarriedCall): void {
    if (!this.#calls.has(carried.id)) return;
    if (carried.isSent) {
      const isFirst = this.#outbox.push(carried.id) === 1;
      if (carried.call.batch.kind !== "write") {
        if (isFirst) afterThisTurn(this.#flush);
      } else {
        this.#unheardMs ??= 0;
        this.#hasUnheardCancel = true;
        if (this.#socket.bufferedBytes > MOST_MESSAGE_BYTES || this.#holdsCancelledWrite) this.#socket.reset();
        else this.#socket.send(packed([cancelValue(this.#outbox.pop() as number)]));
      }
    }
    this.#forget(carried);
  }

  /** Behind a load balancer or a host name, only a new connection can lead to another node. */
  noteSilence(): void {
    if (this.state === "opening") this.#end("failed", new NotCarried("the upgrade got no answer"));
    if (this.state !== "open") return;
    this.#addPatience();
    this.#socket.avoidAddress();
    this.#retire();
  }

  onOpen(): void {
    this.state = "open";
    this.#clockOffsetMs = -performance.now();
    this.#openingMs = this.since.elapsedMs;
    this.#unservedMs = undefined;
    this.#socket.keepProcessAlive(this.#calls.size > 0);
    this.#flush();
  }

  onHeard(): void {
    this.#unheardMs = undefined;
    this.#hasUnheardCancel = false;
  }

  onMessage(message: Uint8Array): void {
    this.onHeard();
    try {
      const values = unpacked(message);
      const [timeMs, topologyVersion] = values[0];
      this.#clockOffsetMs = Number(timeMs) - performance.now();
      this.topologyVersion = Number(topologyVersion);
      for (let at = 1; at < values.length; at++) this.#deliver(values[at] as Reply);
    } catch (cause) {
      this.#end("closed", new Error("a malformed message on the stream", { cause }));
    }
  }

  onEnd({ error, status, code }: Parameters<SocketEvents["onEnd"]>[0]): void {
    const { syscall } = (error ?? {}) as { syscall?: string };
    if (this.state !== "opening") {
      // After the node's close frame, a call without a reply has not run.
      if (code === CLOSE_CODES.normal || code === CLOSE_CODES.tokenEnded) this.#end("closed", new NotCarried("the node has closed the stream"));
      else if (code === CLOSE_CODES.leaving) this.#end("closed", new NotSent(new Unavailable(`${this.#node} has closed the stream`), true));
      else this.#end("closed", error ?? new Error("the stream has ended"));
    } else if (syscall === "connect" || syscall === "getaddrinfo") {
      this.#end("closed", error); // the node is down, which says nothing about its stream
    } else {
      if (status !== undefined && status < 500 && status !== 429) this.patienceMs = LONGEST_PATIENCE_MS;
      this.#end("failed", new NotCarried("the upgrade was refused"));
    }
  }

  readonly #flush = (): void => {
    if (!this.#socket.isOpen) return;
    const nowMs = this.#clockOffsetMs + performance.now();
    let values: unknown[] = [];
    let bytes = 0;
    for (const next of this.#outbox) {
      const isCancel = typeof next === "number";
      if (!isCancel && !this.#calls.has(next.id)) continue;
      const more = isCancel ? CANCEL_BYTES : next.call.bytes;
      if (bytes + more > MOST_MESSAGE_BYTES) {
        this.#socket.send(packed(values));
        [values, bytes] = [[], 0];
      }
      const value = isCancel ? cancelValue(next) : this.#start(next, nowMs);
      if (value === undefined) continue;
      values.push(value);
      bytes += more;
    }
    this.#outbox = [];
    if (values.length > 0) this.#socket.send(packed(values));
  };

  /** A write's deadline allows for the upload of the calls ahead of it, because its timeout does too. Undefined if the call has failed. */
  #start(carried: CarriedCall, nowMs: number): unknown {
    const { id, call, timeoutMs } = carried;
    const deadlineMs = call.batch.kind === "write" ? nowMs + timeoutMs + 1000 * Math.floor(this.#openBytes / SLOWEST_BYTES_PER_S) : 0;
    let value: unknown;
    try {
      value = callValue(id, deadlineMs, call);
    } catch (error) {
      carried.abort(error);
      return undefined;
    }
    carried.isSent = true;
    this.#openBytes += call.bytes;
    this.#unheardMs ??= 0;
    this.#unservedMs ??= 0;
    return value;
  }

  #deliver(reply: Reply): void {
    const carried = this.#calls.get(idOf(reply));
    if (!carried) return; // it was cancelled
    try {
      const answer = new Answer(carried.call.batch, reply);
      if (answer.status < 500 && answer.status !== 429) this.#noteServed(carried);
      carried.resolve(answer);
    } catch (error) {
      if (!(error instanceof NotCarried)) throw error;
      this.#noteServed(carried);
      carried.reject(error);
    }
    this.#forget(carried);
  }

  #noteServed({ id, isOld }: CarriedCall): void {
    this.#unservedMs = undefined;
    this.#oldestServed = Math.min(this.#oldestServed, id);
    if (!isOld) this.patienceMs = LATE_CONNECTION_MS;
  }

  #forget({ id, isSent, call }: CarriedCall): void {
    this.#calls.delete(id);
    openCalls--;
    if (isSent) this.#openBytes -= call.bytes;
    if (this.#calls.size > 0 || this.state === "opening") return;
    this.since = new Stopwatch();
    this.#socket.keepProcessAlive(false);
    if (this.state === "retired") this.#retire();
  }

  #retire(): void {
    if (this.#calls.size === 0) this.#end("closed");
    else this.state = "retired";
  }

  #addPatience(): void {
    this.patienceMs = Math.min(2 * this.patienceMs, LONGEST_PATIENCE_MS);
  }

  #end(state: "closed" | "failed", reason?: unknown): void {
    if (this.state === "closed" || this.state === "failed") return;
    const wasOpening = this.state === "opening";
    if (state === "failed") {
      this.#addPatience();
      this.#socket.avoidAddress();
    }
    this.state = state;
    this.since = new Stopwatch();
    clearTimeout(this.#timer);
    if (this.#hasUnheardCancel) this.#socket.reset();
    else this.#socket.close();
    for (const carried of this.#calls.values()) carried.reject(carried.isSent || wasOpening ? reason : new NotCarried("the stream has ended"));
    openCalls -= this.#calls.size;
    this.#calls.clear();
  }

  /** One timer serves all calls, because a timer for each would cost as much CPU time as the call. */
  #setTimer(): void {
    this.#timerSource = setTimeout;
    const timer = setTimeout(() => {
      if (this.#timer !== timer) return;
      this.#setTimer();
      this.#tick();
    }, STALL_MS);
    this.#timer = timer;
    (this.#timer as { unref?(): void } | undefined)?.unref?.();
  }

  #tick(): void {
    const progress = new Stopwatch();
    for (const carried of this.#calls.values()) {
      if (carried.isOld) {
        if (carried.id > this.#oldestServed) carried.progress = progress;
        carried.report();
      }
      carried.isOld = true;
    }
    this.#oldestServed = Infinity;
    if (this.#unheardMs === 0) this.#socket.ping();
    if (this.#unheardMs !== undefined) this.#unheardMs += STALL_MS;
    if (this.#holdsCancelledWrite) this.#socket.reset();
    const unservedMs = this.#unservedMs === undefined ? 0 : (this.#unservedMs += STALL_MS);
    // An upgrade keeps the process alive, so it ends soon after its last caller has left.
    const opensInVain = this.isLate && (this.#calls.size === 0 || unservedMs >= IDLE_CONNECTION_MS);
    if (opensInVain || (this.state === "open" && unservedMs > this.patienceMs + 2 * this.#openingMs)) this.noteSilence();
    else if (this.state === "open" && this.#isIdle) this.#retire();
  }
}
