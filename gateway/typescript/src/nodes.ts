// The nodes of a client: which to ask next, and one HTTP exchange with it. call.ts decides about retries.
import { type Bytes, type Query, queryString } from "./bytes.js";
import { type DistriKVError, type ErrorJson, errorOf, Unavailable, UnknownOutcome } from "./errors.js";
import { readBody, Silence } from "./silence.js";
import { checkedMs, Stopwatch, withAnySignal } from "./time.js";
import { Turns } from "./turns.js";
import { fromEtag } from "./versions.js";

export interface ClientOptions {
  /** The URLs of some nodes, or of a load balancer. A page can also give a path. A function is called before each attempt. */
  nodes: string | readonly string[] | (() => readonly string[]);
  /** For a secure cluster. A function is called before each attempt, so the token can be rotated. */
  token?: string | (() => string | Promise<string>) | undefined;
  /**
   * For each call, including retries. A transfer that progresses may take longer. Default: 10,000.
   * If you set it, a wait or a lock also fails after this time while no node has ever answered this client.
   */
  timeoutMs?: number | undefined;
  /** "local" waits only for the primary's disk; a failover may lose the write. */
  ack?: "committed" | "local" | undefined;
  /** Each write's result then stays on disk for ten minutes. False saves that, but such a write cannot be resent. Default: true. */
  exactlyOnce?: boolean | undefined;
  /** How many calls run at once. Waits, locks, watches and renewals do not count. Default: 64. */
  maxConnections?: number | undefined;
  /** Replaces the global fetch, for example to trust a private CA. */
  fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
}

export interface HttpRequest {
  method: "GET" | "PUT" | "POST" | "DELETE";
  path: string;
  query?: Query;
  headers?: Record<string, string | undefined>;
  body?: Bytes;
  /** The body of a success is left unread. */
  isStream?: boolean;
}

export class Reply {
  /** `abort` ends a stream. Cancelling its body is not enough, because Bun then keeps the request open. */
  constructor(readonly response: Response, readonly body: Uint8Array, readonly sent: Stopwatch, readonly abort: () => void,
    readonly node: string) {}

  header(name: string): string | undefined {
    return this.response.headers.get(name) ?? undefined;
  }

  get text(): string {
    return new TextDecoder().decode(this.body);
  }

  /** Empty if the body is not a JSON object. */
  json(): { error?: Partial<ErrorJson> } {
    try {
      return (JSON.parse(this.text) as object | null) ?? {};
    } catch {
      return {};
    }
  }

  /** For a reply that the caller did not expect. */
  error(): DistriKVError {
    const { status, url } = this.response;
    const { code = "", message = `unexpected reply from ${url}: HTTP status ${String(status)}` } = this.json().error ?? {};
    const etag = code === "condition_failed" ? this.header("ETag") : undefined;
    return errorOf(status, { code, message }, etag && fromEtag(etag));
  }

  expect(...statuses: number[]): this {
    if (!statuses.includes(this.response.status)) throw this.error();
    return this;
  }
}

const DEFAULT_TIMEOUT_MS = 10_000;
const DEFAULT_CONNECTIONS = 64;
/** Half the time for which nodes remember an idempotent write, so that no retry comes too late. */
const LONGEST_TIMEOUT_MS = 300_000;
/** A node that gave no reply is asked last for this long. */
const AVOID_MS = 10_000;

export function checkedTimeout(given: number): number {
  return checkedMs("timeoutMs", given, 1, LONGEST_TIMEOUT_MS);
}

/** Undefined outside of a browser. */
function pageUrl(): Location | undefined {
  return (globalThis as { location?: Location }).location;
}

interface FetchError {
  code?: string;
  syscall?: string;
  message?: string;
  cause?: FetchError;
}

/** Node says why a request failed in `cause`, Bun in `code`, and Deno in `message`. In a browser, any failed request may have arrived. */
function noReply(node: string, error: unknown): DistriKVError {
  const { cause, code, message } = error as FetchError;
  const why = [cause?.message, cause?.code, message].find(Boolean) ?? "";
  const wasNotSent = /^(connect|getaddrinfo)$/.test(cause?.syscall ?? "") || why.includes("client error (Connect)") ||
    /ECONNREFUSED|ConnectionRefused|CONNECT_TIMEOUT|CERT|UNABLE_TO_VERIFY/.test(cause?.code ?? code ?? "");
  return new (wasNotSent ? Unavailable : UnknownOutcome)(`no reply from ${node}: ${why}`, { cause: error });
}

export class Nodes {
  readonly timeoutMs: number;
  readonly ack: ClientOptions["ack"];
  readonly exactlyOnce: boolean;
  readonly turns: Turns;
  readonly #options: ClientOptions;
  readonly #failures = new Map<string, Stopwatch>();
  /** By node. Ends its waiting requests, which cannot tell a silent node from a key that has not changed. */
  readonly #silences = new Map<string, AbortController>();
  /** Of all requests that await their reply. They share the client's link. */
  #uploadBytes = 0;
  #hasAnswer = false;
  #hasWarned = false;
  #turn = Math.floor(Math.random() * 1024);

  constructor(options: ClientOptions) {
    this.#options = { ...options };
    this.timeoutMs = checkedTimeout(options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    this.ack = options.ack;
    this.exactlyOnce = options.exactlyOnce ?? true;
    this.turns = new Turns(options.maxConnections ?? DEFAULT_CONNECTIONS);
    if (typeof options.nodes !== "function") this.#next();
  }

  /** Whether a node has ever answered, also with a refusal. A proxy that reaches none does not count. */
  get hasAnswer(): boolean {
    return this.#hasAnswer;
  }

  /**
   * Whether a wait or a lock goes on after a call has failed. If it does before the first answer, a warning says so once.
   * A wrong address looks like an outage. So a timeout that the caller has set limits the time until the first answer ever.
   */
  waitsOn(error: DistriKVError): boolean {
    if (this.#hasAnswer) return true;
    if (this.#options.timeoutMs !== undefined) return false;
    if (!this.#hasWarned) console.warn(`distrikv: waiting for the cluster: ${error.message}`);
    this.#hasWarned = true;
    return true;
  }

  /**
   * Sends the request to the next node. If that is silent for `patienceMs`, after a wait of `waitMs`, it throws Unavailable
   * if the request cannot have arrived, and otherwise UnknownOutcome.
   */
  async exchange(request: HttpRequest, patienceMs: number, waitMs: number, signal: AbortSignal | undefined): Promise<Reply> {
    const node = this.#next();
    const url = node + request.path + queryString(request.query ?? {});
    // A redirect would lose the token, and turn some requests into a GET.
    const init: RequestInit = { method: request.method, headers: await this.#headers(request, node),
      body: (request.body ?? null) as BodyInit | null, cache: "no-store", redirect: "manual" };
    const silence = this.#silences.get(node) ?? new AbortController();
    if (waitMs > 0) this.#silences.set(node, silence);
    const late = new Silence(patienceMs, waitMs);
    const bytes = request.body?.length ?? 0;
    this.#uploadBytes += bytes;
    if (bytes > 0 && waitMs === 0) void late.followUpload(() => this.#uploadBytes, (any) => this.#isAlive(node, any));
    const sent = new Stopwatch();
    try {
      return await withAnySignal([signal, late.signal, waitMs > 0 ? silence.signal : undefined], async (any, abort) => {
        const response = await (this.#options.fetch ?? fetch)(url, { ...init, signal: any });
        const body = request.isStream && response.ok ? new Uint8Array() : await readBody(response, late);
        any.throwIfAborted(); // Bun ends the body of an aborted request without an error
        this.#failures.delete(node);
        const reply = new Reply(response, body, sent, abort, node);
        this.#hasAnswer ||= response.status < 500 || reply.json().error?.code !== undefined;
        return reply;
      });
    } catch (error) {
      signal?.throwIfAborted();
      this.avoid(node);
      if (late.signal.aborted) {
        this.#silences.get(node)?.abort(late.signal.reason);
        this.#silences.delete(node);
      }
      throw noReply(node, error);
    } finally {
      late.stop();
      this.#uploadBytes -= bytes;
    }
  }

  /** Asks the node last for a while. */
  avoid(node: string): void {
    this.#failures.set(node, new Stopwatch());
  }

  async #isAlive(node: string, signal: AbortSignal): Promise<boolean> {
    const response = await (this.#options.fetch ?? fetch)(`${node}/healthz`, { cache: "no-store", redirect: "manual", signal });
    await response.arrayBuffer();
    return response.ok;
  }

  #next(): string {
    const { nodes } = this.#options;
    const all = [typeof nodes === "function" ? nodes() : nodes].flat().map((url) => this.#checked(url));
    for (const [node, failed] of this.#failures) if (failed.elapsedMs > AVOID_MS) this.#failures.delete(node);
    const sound = all.filter((node) => !this.#failures.has(node));
    const choice = sound.length > 0 ? sound : all;
    const node = choice[this.#turn++ % choice.length];
    if (node === undefined) throw new TypeError("nodes must have at least one URL");
    return node;
  }

  #checked(given: string): string {
    const page = pageUrl();
    const url = page && /^\.{0,2}\//.test(given) ? new URL(given, page.href).href : given;
    if (!/^https?:\/\/[^@?#,]+$/.test(url)) throw new TypeError(`a node must be a URL such as http://127.0.0.2:8080, not ${url}`);
    const { protocol, hostname, href } = new URL(url);
    if (this.#options.token !== undefined && protocol !== "https:" && hostname !== "localhost") {
      throw new TypeError(`a token needs an https URL, not ${url}`);
    }
    return href.replace(/\/$/, "");
  }

  async #headers(request: HttpRequest, node: string): Promise<Headers> {
    const { token } = this.#options;
    const headers = new Headers();
    for (const [name, value] of Object.entries(request.headers ?? {})) if (value !== undefined) headers.set(name, value);
    // Shows a node behind a proxy that the page is not of another site, which would need a preflight for this header.
    if (pageUrl()?.origin === new URL(node).origin) headers.set("X-Same-Origin", "1");
    if (token !== undefined) headers.set("Authorization", `Bearer ${typeof token === "function" ? await token() : token}`);
    return headers;
  }
}
