// What the client needs from an HTTP library, and how fetch provides it.
import type { Bytes } from "./bytes.js";
import { builtinModule } from "./environment.js";
import { onAbort, type Stopwatch } from "./time.js";

/** A larger body may be slow because of the link. */
export const SMALL_BODY_BYTES = 64 << 10;

/** What the options `nodes` and `token` give for one caller. */
export interface Route {
  readonly urls: readonly string[];
  readonly token: string | undefined;
}

export interface Outgoing {
  method: string;
  /** The node's URL, without a final slash. */
  node: string;
  /** The path and the query, percent-encoded. */
  target: string;
  headers: Record<string, string>;
  body?: Bytes | undefined;
}

export interface Incoming {
  readonly status: number;
  /** The body, if it has arrived in another form than JSON text. */
  readonly json?: object;
  header(name: string): string | undefined;
  /** The unread body, if all of it has arrived. */
  takeRest?(): Uint8Array[] | undefined;
  /** The next piece of the body, or undefined at its end. Rejects if the body is cut short. One call at a time. */
  read(): Promise<Uint8Array | undefined>;
}

export interface Transfer {
  /** Resolves when the headers have arrived. */
  readonly response: Promise<Incoming>;
  /** True while the request waits inside the client. */
  readonly isUnsent?: boolean;
  /** Other requests use its connection too, so an abort leaves that open. */
  readonly isShared?: boolean | undefined;
  /** Since a request that was ahead of it on that connection last succeeded. */
  readonly progress?: Stopwatch | undefined;
  /** The caller has run out of patience, and its retry should take another way to the same URL. */
  noteSilence?(): void;
  /** Tells the node that the caller leaves, but still reads an answer that is under way. False if that is impossible. */
  halfClose?(): boolean;
  /** Frees the connection, and makes a pending `response` or read() reject. */
  abort(reason?: unknown): void;
}

/** Starts a request, or throws TypeError for an invalid header. It follows no redirect, which would lose the token or turn into a GET. */
export type Transport = (request: Outgoing) => Transfer;

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** Without `given`, it looks up the global fetch for each request, because programs replace it. */
export function fetchTransport(given: Fetch | undefined): Transport {
  return ({ method, node, target, headers, body }) => {
    const controller = new AbortController();
    const { signal } = controller;
    const init: RequestInit = { method, headers: new Headers(headers), body: (body ?? null) as BodyInit | null, cache: "no-store",
      redirect: "manual", signal };
    let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;

    async function read(response: Response): Promise<Uint8Array | undefined> {
      const piece = reader ? (await reader.read()).value : await wholeBody(response);
      signal.throwIfAborted(); // Bun ends the body of an aborted request without an error
      return piece;
    }

    async function send(): Promise<Incoming> {
      const response = await (given ?? fetch)(node + target, init);
      reader = response.body?.getReader();
      return { status: response.status, header: (name) => response.headers.get(name) ?? undefined, read: () => read(response) };
    }

    let isRead = false;
    /** For a fetch without streams. */
    async function wholeBody(response: Response): Promise<Uint8Array | undefined> {
      if (isRead) return undefined;
      isRead = true;
      return new Uint8Array(await response.arrayBuffer());
    }

    return {
      response: send(),
      abort(reason) {
        reader?.cancel().catch(() => undefined);
        controller.abort(reason); // Bun keeps the request open if only its body is cancelled
      },
    };
  };
}

/**
 * Node's fetch cannot cancel a connection attempt, so a request to an unreachable machine keeps the process alive for ten seconds.
 * This makes an attempt that the signal can end, and resolves once that has succeeded or failed.
 * It does nothing in other runtimes, or with another dispatcher: that may use a proxy, and a firewall may drop direct connections.
 */
export async function untilConnectEnds(node: string, signal: AbortSignal): Promise<void> {
  const dispatcher = (globalThis as Record<symbol, object | undefined>)[Symbol.for("undici.globalDispatcher.2")];
  if (dispatcher?.constructor.name !== "Agent") return;
  const { protocol, hostname, port } = new URL(node);
  const socket = builtinModule("node:net")?.connect(Number(port || (protocol === "https:" ? 443 : 80)), hostname.replace(/^\[|\]$/g, ""));
  if (!socket) return;
  const end = (): void => { socket.destroy(); };
  const cancel = onAbort(signal, end);
  await new Promise<void>((resolve) => socket.on("connect", end).on("error", end).on("close", () => { resolve(); }));
  cancel();
}
