// Requests through node:http, which takes a fraction of the CPU time of fetch.
import * as http from "node:http";
import * as https from "node:https";
import type { LookupFunction, Socket } from "node:net";
import type { Incoming, Transfer, Transport } from "../transport.js";
import { closeIdleLike, lookup, MOST_NODES, noteUnanswered } from "./addresses.js";

/** An idle connection closes as soon as one of fetch would: before a proxy or a NAT forgets it. It keeps no process alive. */
export const IDLE_CONNECTION_MS = 4000;
const POOL = { keepAlive: true, timeout: IDLE_CONNECTION_MS };
/** All clients share these, so a client needs no closing. The global agents belong to the application. */
const [httpAgent, httpsAgent] = [new http.Agent(POOL), new https.Agent(POOL)];
/** Beyond this, a slow reader of a watch slows its node down, and does not fill the memory. */
const MOST_UNREAD_PIECES = 16;
/** Web application firewalls refuse a request without one. */
export const USER_AGENT = "distrikv";

const agentsByCa = new Map<string, https.Agent>();

/** Clients with the same CA share it. As in curl, an intermediate CA can be the trusted one. */
export function agentTrusting(ca: string): https.Agent {
  const agent = agentsByCa.get(ca) ?? new https.Agent({ ...POOL, ca, allowPartialTrustChain: true });
  agentsByCa.set(ca, agent);
  return agent;
}

/** A client's agent for a node, unless it uses the shared ones. */
export type AgentOf = (node: string) => http.Agent | undefined;

export function agentFor(isSecure: boolean, given: http.Agent | undefined): http.Agent {
  return given ?? (isSecure ? httpsAgent : httpAgent);
}

/** An agent with its own createConnection() may add a lookup unless there is one, as cacheable-lookup does. */
export function lookupFor({ createConnection }: { createConnection?: unknown }): { lookup?: LookupFunction } {
  return createConnection === httpAgent.createConnection || createConnection === httpsAgent.createConnection ? { lookup } : {};
}

export function resetIfPossible(socket: Socket | null | undefined): void {
  try {
    if (socket?.readyState === "open") socket.resetAndDestroy();
  } catch { /* Node cannot reset a TLS connection */ }
}

class HttpTransfer implements Transfer {
  readonly response: Promise<Incoming>;
  readonly #pieces: Uint8Array[] = [];
  #hasHeaders = false;
  #isComplete = false;
  #failure: { reason: unknown } | undefined;
  #reject: ((reason: unknown) => void) | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(private readonly request: http.ClientRequest, private readonly agent: http.Agent) {
    this.response = new Promise((resolve, reject) => {
      this.#reject = reject;
      request.on("response", (message) => { resolve(this.#receive(message)); });
      // After the headers, the message reports a loss. A node that refuses an upload may reset the connection after a whole response.
      request.on("error", reject);
    });
  }

  noteSilence(): void {
    noteUnanswered(this.request.socket);
    closeIdleLike(this.request.socket, this.request.host, this.agent);
  }

  halfClose(): boolean {
    const { socket, writableFinished } = this.request;
    if (this.#hasHeaders) return true;
    if (writableFinished && socket?.readyState === "open") socket.end();
    else this.abort(); // the node does not have the request
    return true;
  }

  abort(reason: unknown = new Error("aborted")): void {
    this.#failure ??= { reason };
    this.#reject?.(reason);
    this.#wakeReader?.();
    if (this.#isComplete) return; // the connection may serve another request
    if (!this.#hasHeaders) noteUnanswered(this.request.socket);
    // A node takes a close in a request's first 100 ms for a half-close, and still executes it.
    resetIfPossible(this.request.socket);
    this.request.destroy();
  }

  #receive(message: http.IncomingMessage): Incoming {
    this.#hasHeaders = true;
    message.on("data", (piece: Uint8Array) => {
      if (this.#pieces.push(piece) >= MOST_UNREAD_PIECES) message.pause();
      this.#wakeReader?.();
    });
    message.on("end", () => {
      this.#isComplete = true;
      this.#wakeReader?.();
    });
    message.on("error", (error) => { this.abort(error); });
    return {
      status: message.statusCode ?? 0,
      header: (name) => message.headers[name.toLowerCase()]?.toString(),
      takeRest: () => (this.#isComplete ? this.#pieces.splice(0) : undefined),
      read: () => this.#read(message),
    };
  }

  async #read(message: http.IncomingMessage): Promise<Uint8Array | undefined> {
    while (this.#pieces.length === 0 && !this.#isComplete) {
      if (this.#failure) throw this.#failure.reason;
      message.resume();
      await new Promise<void>((resolve) => (this.#wakeReader = resolve));
    }
    return this.#pieces.shift();
  }
}

function endpointOf(node: string): { isSecure: boolean; hostname: string; port: string; prefix: string } {
  const { protocol, hostname, port, pathname } = new URL(node);
  return { isSecure: protocol === "https:", hostname: hostname.replace(/^\[|\]$/g, ""), port, prefix: pathname === "/" ? "" : pathname };
}

export function httpTransport(agentOf: AgentOf): Transport {
  const endpoints = new Map<string, ReturnType<typeof endpointOf>>();
  return ({ method, node, target, headers, body }) => {
    if (endpoints.size > MOST_NODES) endpoints.clear();
    const endpoint = endpoints.get(node) ?? endpointOf(node);
    endpoints.set(node, endpoint);
    const { isSecure, hostname, port, prefix } = endpoint;
    const agent = agentFor(isSecure, agentOf(node));
    const request = (isSecure ? https : http).request({ method, hostname, port, path: prefix + target, headers, agent, ...lookupFor(agent) });
    request.setHeader("User-Agent", USER_AGENT);
    return new HttpTransfer(request.end(body), agent);
  };
}
