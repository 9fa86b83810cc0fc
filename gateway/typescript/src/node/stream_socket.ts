// The WebSocket of a stream. Only this file knows the library ws.
import type { Agent, ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { WebSocket } from "ws";
import type { Outgoing } from "../transport.js";
import { closeIdleLike, noteUnanswered } from "./addresses.js";
import { agentFor, lookupFor, resetIfPossible, USER_AGENT } from "./http_transport.js";
import { CLOSE_CODES, NODE_CLOSE_REASON } from "./stream_format.js";

export interface SocketEvents {
  onOpen(): void;
  onMessage(message: Uint8Array): void;
  /** A pong has arrived. */
  onHeard(): void;
  /** The last event. `status` is that of a refused upgrade, and `code` that of the node's close frame. */
  onEnd(end: { error?: Error; status?: number; code?: number }): void;
}

export class StreamSocket {
  readonly #webSocket: WebSocket;
  readonly #agent: Agent;
  #request: ClientRequest | undefined;
  #socket: Socket | undefined;

  /** Starts the upgrade. Throws TypeError for an invalid header. */
  constructor({ node, headers: { Authorization } }: Pick<Outgoing, "node" | "headers">, agent: Agent | undefined, events: SocketEvents) {
    this.#agent = agentFor(node.startsWith("https:"), agent);
    const headers = { "User-Agent": USER_AGENT, ...(Authorization && { Authorization }) };
    const finishRequest = (request: ClientRequest): void => { this.#request = request.end(); };
    const end: Parameters<SocketEvents["onEnd"]>[0] = {};
    const options = { agent: this.#agent, headers, ...lookupFor(this.#agent), finishRequest, perMessageDeflate: false } as const;
    this.#webSocket = new WebSocket(`${node}/v1/stream`, options)
      .on("upgrade", ({ socket }) => { this.#socket = socket; })
      .on("unexpected-response", (_, { statusCode }) => {
        end.status = statusCode ?? 0;
        this.close();
      })
      .on("open", () => { events.onOpen(); })
      .on("message", (message) => { events.onMessage(message as Buffer); })
      .on("pong", () => { events.onHeard(); })
      .on("error", (error) => {
        end.error ??= error;
        this.close();
      })
      .on("close", (code, reason) => { events.onEnd(reason.toString() === NODE_CLOSE_REASON ? { ...end, code } : end); });
  }

  /** Sent, but not yet taken by the kernel. */
  get bufferedBytes(): number {
    return this.#webSocket.bufferedAmount;
  }

  /** False once either side has begun to close it. */
  get isOpen(): boolean {
    return this.#webSocket.readyState === WebSocket.OPEN;
  }

  send(message: Uint8Array): void {
    this.#webSocket.send(message);
  }

  ping(): void {
    this.#webSocket.ping();
  }

  keepProcessAlive(keeps: boolean): void {
    if (keeps) this.#socket?.ref();
    else this.#socket?.unref();
  }

  /** New connections to its host name then prefer another address. */
  avoidAddress(): void {
    const socket = this.#socket ?? this.#request?.socket ?? null;
    noteUnanswered(socket);
    closeIdleLike(socket, this.#request?.host ?? "", this.#agent);
  }

  /** What was sent still arrives. It does not wait for the node, which may be frozen. */
  close(): void {
    if (this.isOpen) this.#webSocket.close(CLOSE_CODES.normal);
    this.#webSocket.terminate();
  }

  /** Drops what has not left yet. */
  reset(): void {
    resetIfPossible(this.#socket);
    this.#webSocket.terminate();
  }
}
