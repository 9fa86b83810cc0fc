// Requests through node:http, which takes a fraction of the CPU time of fetch.
import * as http from "node:http";
import * as https from "node:https";
import type { Incoming, Transfer, Transport } from "../transport.js";

/** An idle connection closes as soon as one of fetch would: before a proxy or a NAT forgets it. It keeps no process alive. */
const POOL = { keepAlive: true, timeout: 4000 };
/** All clients share these, so a client needs no closing. The global agents belong to the application. */
const [httpAgent, httpsAgent] = [new http.Agent(POOL), new https.Agent(POOL)];
/** Beyond this, a slow reader of a watch slows its node down, and does not fill the memory. */
const MOST_UNREAD_PIECES = 16;

class HttpTransfer implements Transfer {
  readonly response: Promise<Incoming>;
  readonly #pieces: Uint8Array[] = [];
  #isComplete = false;
  #failure: { reason: unknown } | undefined;
  #reject: ((reason: unknown) => void) | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(private readonly request: http.ClientRequest) {
    this.response = new Promise((resolve, reject) => {
      this.#reject = reject;
      request.on("response", (message) => { resolve(this.#receive(message)); });
      // After the headers, the message reports a loss. A node that refuses an upload may reset the connection after a whole response.
      request.on("error", reject);
    });
  }

  abort(reason: unknown = new Error("aborted")): void {
    this.#failure ??= { reason };
    this.#reject?.(reason);
    this.#wakeReader?.();
    if (!this.#isComplete) this.request.destroy(); // afterwards the connection may serve another request
  }

  #receive(message: http.IncomingMessage): Incoming {
    message.on("data", (piece) => {
      if (this.#pieces.push(piece) >= MOST_UNREAD_PIECES) message.pause();
      this.#wakeReader?.();
    });
    message.on("end", () => {
      this.#isComplete = true;
      this.#wakeReader?.();
    });
    message.on("error", (error) => { this.abort(error); });
    return { status: message.statusCode, header: (name) => message.headers[name.toLowerCase()], read: () => this.#read(message) };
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

export function httpTransport(given: http.Agent | undefined): Transport {
  return ({ method, node, target, headers, body }) => {
    const { protocol, hostname, port, pathname } = new URL(node);
    const [library, agent] = protocol === "https:" ? [https, httpsAgent] : [http, httpAgent];
    const request = library.request({ method, hostname: hostname.startsWith("[") ? hostname.slice(1, -1) : hostname, port,
      path: pathname === "/" ? target : pathname + target, headers, agent: given ?? agent });
    return new HttpTransfer(request.end(body));
  };
}
