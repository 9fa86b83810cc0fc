// The nodes of a client: which to ask next, and one HTTP exchange with it. call.ts decides about retries.
import type { Attempt, Attempts } from "./attempts.js";
import { Background } from "./background.js";
import { type Bytes, joined, jsonIn, type Query, queryString } from "./bytes.js";
import { NotSent } from "./cluster_check.js";
import { Dispatch } from "./dispatch.js";
import { defaultNodes } from "./environment.js";
import { DistriKVError, type ErrorJson, errorOf, Unavailable, UnknownOutcome } from "./errors.js";
import { HeadStart } from "./head_start.js";
import type { Needs } from "./lanes.js";
import { type Login, mayGetToken } from "./login.js";
import { type Hook, Observer } from "./observer.js";
import { pageUrl } from "./request_limit.js";
import { Rotation } from "./rotation.js";
import { type Sha256, sha256 } from "./sha256.js";
import { readBody, Silence } from "./silence.js";
import { type Batch, NotCarried, type StreamCall, type Streams } from "./streams.js";
import { checkedMs, onAbort, sleep, Stopwatch, unlessAborted } from "./time.js";
import { withReason } from "./trace.js";
import { type Fetch, fetchTransport, type Incoming, type Route, SMALL_BODY_BYTES, type Transport, untilConnectEnds } from "./transport.js";
import { STALL_MS, STREAM_CALLS_PER_TURN, Turns } from "./turns.js";
import { fromEtag } from "./versions.js";

export interface ClientOptions {
  /**
   * The URLs of some nodes, or of a load balancer. A page can also give a path. A function is called before each attempt.
   * Default: those in the environment variable DISTRIKV_URL, separated by commas.
   */
  nodes?: string | readonly string[] | (() => readonly string[]) | undefined;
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
  /** How many plain requests run at once, and a fifteenth of the calls on streams. Waits, locks, watches and renewals do not count. Default: 64. */
  maxConnections?: number | undefined;
  /** Lets stalled calls make way for others, so that up to five times maxConnections are open. Default: true, unless you set that limit. */
  yieldStalledCalls?: boolean | undefined;
  /** Replaces the global fetch, for example to trust a private CA. The client then does not check which cluster a node belongs to. */
  fetch?: Fetch | undefined;
  /** False skips the request for /v1/topology that tells whether a node still belongs to the client's cluster. Default: true. */
  checkCluster?: boolean | undefined;
  /** Called when a call ends, in its caller's async context. If it throws or rejects, that is only logged. */
  onCall?: Hook | undefined;
}

/** What the client for Node replaces. */
export interface Runtime {
  transport?: Transport | undefined;
  streams?: Streams | undefined;
  sha256?: Sha256;
  login?: Login | undefined;
}

export interface HttpRequest {
  method: "GET" | "PUT" | "POST" | "DELETE";
  /** It may end with the query's first parameters. */
  path: string;
  query?: Query;
  headers?: Record<string, string | undefined>;
  body?: Bytes;
  /** Without it, only a GET counts as a read, and its shards are unknown. */
  needs?: Needs | undefined;
  /** The same request for the stream, if that can carry it. */
  streamCall?: StreamCall | undefined;
  /** The body of a success is left unread. */
  isStream?: boolean;
  /** It keeps or ends a lease or lock, or ends a wait, so it never waits for other calls. */
  isUrgent?: boolean | undefined;
  /** Each attempt would take a job, so none stays open beside the next. */
  isTake?: boolean;
  /** Its node gets the whole timeout, because another would have to start again. */
  isSearch?: boolean;
  /** An abort lets an answer that is under way arrive, and returns it. A node undoes a take only if it has not answered yet. */
  outlastsAbort?: boolean;
  /** Requests with the same slot go to the same node while that serves them: to the primary of its shard, if the client knows it. */
  slot?: number;
  /** Of a request without operations that the primary of this slot serves. */
  homeSlot?: number | undefined;
}

export class Reply {
  constructor(readonly attempt: Attempt, readonly response: Incoming, private readonly pieces: Uint8Array[]) {}

  header(name: string): string | undefined {
    return this.response.header(name);
  }

  get body(): Uint8Array {
    return joined(this.pieces);
  }

  get text(): string {
    return new TextDecoder().decode(this.body);
  }

  json(): { error?: Partial<ErrorJson> & { operation?: number } } {
    return this.response.json ?? jsonIn(this.pieces);
  }

  /** For a reply that the caller did not expect. */
  error(): DistriKVError {
    const { status } = this.response;
    const route = this.attempt.path.split("/", 3).join("/"); // the rest may be a secret
    const { code = "", message = `unexpected reply from ${this.attempt.node}${route}: HTTP status ${String(status)}` } = this.json().error ?? {};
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
export const LONGEST_TIMEOUT_MS = 300_000;
/** A larger request does not stay open beside its retry, because the two would share the link. */
const LARGE_UPLOAD_BYTES = 1 << 20;
/** Of the client's timeout. A request that has no answer by then starts a probe, and makes way for other calls. */
const LATE_SHARE = 0.1;
const LEAST_LATE_MS = 1000;
/** Each release of a lock aborts a wait. One that was this brief is no reason for a probe. */
const BRIEF_WAIT_MS = 500;
const TOPOLOGY_SOURCES = 3;
const CHECK_ADVICE = ". The request was for /v1/topology; if a proxy blocks that route, allow it or set checkCluster: false";

export function checkedTimeout(given: number): number {
  return checkedMs("timeoutMs", given, 1, LONGEST_TIMEOUT_MS);
}

interface TransportError {
  code?: string;
  syscall?: string;
  message?: string;
  cause?: TransportError;
}

/** Explains the errors that Node's HTTP parser and OpenSSL report for a wrong port or scheme. Their codes do not tell that. */
function explained(why: string): string | undefined {
  if (why.includes("Expected HTTP/")) return `${why}. Check that this is the node's HTTP port (8080 by default)`;
  if (why.includes("wrong version number")) return "this port does not use TLS. Check the port, or use http:// for a cluster without credentials";
  return undefined;
}

const BAD_CERTIFICATE = /CERT|UNABLE_TO_VERIFY/;

/** Node's fetch gives the reason in `cause`, node:http and Bun in `code`, and Deno in `message`. In a browser, any request may have arrived. */
function noReply(node: string, error: unknown, isOfCheck = false): DistriKVError {
  const { cause, code, syscall, message } = error as TransportError;
  const why = [cause?.message, cause?.code, message, code].find(Boolean) ?? "";
  const wasNotSent = /^(connect|getaddrinfo)$/.test(cause?.syscall ?? syscall ?? "") ||
    /client error \(Connect\)|before secure TLS connection/.test(why) ||
    [/ECONNREFUSED|ConnectionRefused|CONNECT_TIMEOUT/, BAD_CERTIFICATE].some((codes) => codes.test(cause?.code ?? code ?? ""));
  const reason = explained(why) ?? (isOfCheck && !wasNotSent ? why + CHECK_ADVICE : why);
  return withReason(new (wasNotSent || isOfCheck ? Unavailable : UnknownOutcome)(`no reply from ${node}: ${reason}`, { cause: error }), reason);
}

/** The error of a transfer, as its caller gets it. */
function failureAt(node: string, error: unknown, login: Login | undefined): unknown {
  if (error instanceof NotCarried) return error;
  if (login) {
    const { code = "", message = code } = (error as TransportError).cause ?? (error as TransportError);
    if (BAD_CERTIFICATE.test(code)) return login.distrusts(node, message, error);
  }
  if (!(error instanceof NotSent)) return noReply(node, error);
  return error.isRefusal ? error.cause : noReply(node, error.cause, true);
}

function isSuccess(status: number | undefined): boolean {
  return status !== undefined && status >= 200 && status < 300;
}

function headersOf(request: Pick<HttpRequest, "headers">, node: string, token: string | undefined): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(request.headers ?? {})) if (value !== undefined) headers[name] = value;
  // Shows a node behind a proxy that the page is not of another site, which would need a preflight for this header.
  const page = pageUrl();
  if (page && page.origin === new URL(node).origin) headers["X-Same-Origin"] = "1";
  if (token === undefined) return headers;
  headers.Authorization = `Bearer ${token}`.trimEnd(); // a token from a file ends with a newline
  if (/[^ -~]/.test(headers.Authorization)) throw new TypeError("the token must be printable ASCII"); // the error of fetch would quote it
  return headers;
}

/** Hides a user, a password and a query, any of which may be a token. A token may have slashes. */
function withoutSecrets(url: unknown): string {
  return String(url).replace(/^(\w+:\/\/)?.*@/s, "$1(hidden)@").replace(/([?#]).+/s, "$1(hidden)").replace(/dkv_[\da-f]{32,}/g, "dkv_(hidden)");
}

export class Nodes {
  readonly timeoutMs: number;
  readonly ack: ClientOptions["ack"];
  readonly exactlyOnce: boolean;
  readonly turns: Turns;
  readonly streamTurns: Turns;
  /** Whether all callers have the same route. */
  readonly hasOneRoute: boolean;
  readonly background = new Background();
  readonly observer: Observer;
  readonly hash: Sha256;
  readonly login: Login | undefined;
  /** The calls that a node may hold. */
  openWaits = 0;
  /** Whether a node has served a request of a job queue. */
  hasQueues = false;
  readonly #lateMs: number;
  readonly #options: ClientOptions;
  readonly #transport: Transport;
  readonly #usesGlobalFetch: boolean;
  readonly #dispatch: Dispatch;
  readonly #rotation = new Rotation(this.background, (node, signal) => this.#answersProbe(node, signal), (node) => this.#silences.get(node)?.abort());
  /** By node. Ends its waiting requests, which cannot tell a silent node from a key that has not changed. */
  readonly #silences = new Map<string, AbortController>();
  /** Of all requests that await their reply. They share the client's link. */
  #uploadBytes = 0;
  #hasAnswer = false;
  #hasWarned = false;
  /** Of a client with streams whose callers all have the same route. */
  #onlyRoute: Route | undefined;
  /** The last list of nodes, as given and as checked. */
  #list: { given: readonly string[]; urls: string[] } = { given: [], urls: [] };

  constructor(options: ClientOptions, { transport, streams, login, sha256: hash = sha256 }: Runtime) {
    const { nodes = defaultNodes(), token } = options;
    this.#options = { ...options, nodes };
    this.observer = new Observer(options.onCall);
    this.hash = hash;
    this.login = login;
    this.#transport = transport ?? fetchTransport(options.fetch);
    this.#usesGlobalFetch = !transport && !options.fetch;
    // A page may be unable to read the topology, and a given fetch may be a mock.
    const mayReadTopology = options.checkCluster !== false && !options.fetch && !pageUrl();
    const sources = !mayReadTopology ? "none" : transport ? "all" : "without TLS";
    const usable = mayReadTopology && typeof token !== "function" ? streams : undefined; // a stream has one token
    this.#dispatch = new Dispatch(this.#transport, usable, this.background, sources, () => this.#list.urls);
    this.timeoutMs = checkedTimeout(options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    this.#lateMs = Math.max(LEAST_LATE_MS, LATE_SHARE * this.timeoutMs);
    this.ack = options.ack;
    this.exactlyOnce = options.exactlyOnce ?? true;
    const mayYield = options.yieldStalledCalls ?? options.maxConnections === undefined;
    const turnsOf = (scale: number): Turns =>
      new Turns(options.maxConnections ?? DEFAULT_CONNECTIONS, this.#lateMs, mayYield, (route) => this.#topology(route), scale);
    [this.turns, this.streamTurns] = [turnsOf(1), turnsOf(STREAM_CALLS_PER_TURN)];
    if (typeof nodes !== "function") this.#urls();
    this.hasOneRoute = typeof nodes !== "function" && typeof token !== "function";
    if (this.hasOneRoute && this.#dispatch.streams) this.#onlyRoute = { urls: this.#urls(), token: token as string | undefined };
  }

  get expectsStream(): boolean {
    return this.#dispatch.expectsStream;
  }

  streamCallOf(batch: Batch): StreamCall | undefined {
    return this.#dispatch.streams?.callOf(batch);
  }

  /** Sends the batch if nothing stands in its way: its node is sound, the stream to that is ready, and a turn is free. */
  headStart(batch: Batch, timeoutMs: number): HeadStart | undefined {
    const { login } = this;
    if (this.#onlyRoute && login && this.#onlyRoute.token !== login.token) this.#onlyRoute = { ...this.#onlyRoute, token: login.token };
    const route = this.#onlyRoute;
    // With a short timeout, a Call would take over too late for its first retry.
    if (!route || !this.expectsStream || timeoutMs < 8 * STALL_MS) return undefined;
    const node = this.#rotation.peek(route.urls, this.#dispatch.primaries.ofOperations(batch, route.urls));
    const stream = node === undefined ? undefined : this.#dispatch.readyStream(node);
    const call = stream && this.streamCallOf(batch);
    if (!call || !this.streamTurns.takeUntracked()) return undefined;
    this.#rotation.advance();
    this.background.countCall(1);
    return new HeadStart(node as string, route, stream.send(call, timeoutMs), this.#endHeadStart);
  }

  readonly #endHeadStart = (): void => {
    this.streamTurns.endUntracked();
    this.background.countCall(-1);
  };

  /** As exchange(), for a request that is under way. */
  takeOver(request: HttpRequest, attempts: Attempts, first: HeadStart, patienceMs: number, signal: AbortSignal | undefined): Promise<Reply> {
    attempts.route = first.route;
    return this.#receive(request, first, attempts, patienceMs, -first.sent.elapsedMs, signal);
  }

  /** Whether a node has ever answered, also with a refusal. A proxy that reaches none does not count. */
  get hasAnswer(): boolean {
    return this.#hasAnswer || this.#dispatch.check.hasAnswer;
  }

  /**
   * Whether a wait or a lock goes on after a call has failed. If it does before the first answer, a warning says so once.
   * A wrong address looks like an outage. So a timeout that the caller has set limits the time until the first answer ever.
   */
  waitsOn(error: DistriKVError): boolean {
    if (this.hasAnswer) return true;
    if (this.#options.timeoutMs !== undefined) return false;
    if (!this.#hasWarned) console.warn(`distrikv: waiting for the cluster: ${error.message}`);
    this.#hasWarned = true;
    return true;
  }

  /** REQUIRES: it runs in the async context of the caller whose request will take the route. */
  async #route(signal: AbortSignal | undefined): Promise<Route> {
    const { token = this.login?.token } = this.#options;
    return { urls: this.#urls(), token: typeof token === "function" ? await unlessAborted(token(), signal) : token };
  }

  /**
   * Sends the request to the next node. If that is silent for `patienceMs`, after a wait of `waitMs`, it throws Unavailable
   * if the request cannot have arrived, and otherwise UnknownOutcome. The reply may be that of an earlier one of the call's `attempts`.
   * It throws NotCarried if the request must be repeated as a plain one. `leftMs` remain of the call's timeout.
   */
  async exchange(request: HttpRequest, attempts: Attempts, patienceMs: number, waitMs: number, leftMs: number,
    signal: AbortSignal | undefined): Promise<Reply> {
    const { method, body } = request;
    const { urls } = (attempts.route = await this.#route(signal));
    const token = attempts.keptToken ?? attempts.route.token;
    const node = this.#rotation.choose(urls, attempts, attempts.unasked === undefined ? this.#preferred(urls, request) : [attempts.unasked]);
    if (attempts.answered) return this.#receive(request, attempts.answered, attempts, patienceMs, 0, signal);
    attempts.node = undefined;
    this.#rotation.admit(node, request.isUrgent ?? false);
    const target = request.query ? request.path + queryString(request.query, request.path.includes("?") ? "&" : "?") : request.path;
    const outgoing = { method, node, target, headers: headersOf(request, node, this.#tokenFor(node, token)), body };
    signal?.throwIfAborted();
    const sent = new Stopwatch();
    const call = attempts.way === "plain" ? undefined : request.streamCall;
    attempts.unasked = node;
    const transfer = this.#dispatch.send(outgoing, call && { call, isRequired: attempts.way === "stream", timeoutMs: leftMs }, this.#hasAnswer);
    attempts.trace?.noteAttempt(node);
    return this.#receive(request, { node, path: request.path, sent, transfer }, attempts, patienceMs, waitMs, signal);
  }

  /** The file may have changed since the URL was checked. */
  #tokenFor(node: string, token: string | undefined): string | undefined {
    return this.login && token !== undefined ? this.login.tokenFor(node, token) : token;
  }

  /** Asks the node last, until it answers a probe. */
  avoid(node: string): void {
    this.#rotation.demote(node);
    this.#dispatch.check.forget(node);
  }

  isDown(node: string): boolean {
    return this.#rotation.isDown(node);
  }

  /** The nodes to ask first. For a `slot`, their order is the same in all processes that have these nodes. */
  #preferred(urls: readonly string[], { slot, homeSlot = slot, needs }: HttpRequest): readonly string[] | undefined {
    const { primaries } = this.#dispatch;
    const primary = homeSlot === undefined ? needs && primaries.ofOperations(needs, urls) : primaries.ofSlot(homeSlot, urls);
    if (slot === undefined) return primary === undefined ? undefined : [primary];
    const sorted = [...urls].sort();
    return [...sorted.splice(primary === undefined ? slot % sorted.length : sorted.indexOf(primary)), ...sorted];
  }

  /** Asks several nodes at once, because one of them may be the cause of the trouble. */
  async #topology({ urls, token }: Route): Promise<unknown> {
    const end = new AbortController();
    const nodes = urls.filter((node) => this.#dispatch.sources !== "none" && !this.isDown(node)).slice(0, TOPOLOGY_SOURCES);
    const first = Promise.any(nodes.map(async (node) => jsonIn((await this.#get(node, "/v1/topology", end.signal, token)).body)));
    return this.background.run(end, Promise.race([first, sleep(LEAST_LATE_MS, end.signal)])).finally(() => { end.abort(); });
  }

  /** Silence counts from `startMs` on: after a wait, or from the past. */
  async #receive(request: HttpRequest, attempt: Attempt, attempts: Attempts, patienceMs: number, startMs: number,
    signal: AbortSignal | undefined): Promise<Reply> {
    const waitMs = Math.max(0, startMs);
    let { node } = attempt;
    const answer = attempts.firstAnswer(attempt);
    const bytes = request.body?.length ?? 0;
    const isSmall = waitMs === 0 && bytes < SMALL_BODY_BYTES;
    attempts.usesLink = !isSmall;
    let timeout: Error | undefined;
    const giveUp = (): void => {
      attempt.transfer.noteSilence?.();
      timeout = new Error(attempt.transfer.isUnsent ? `timed out${CHECK_ADVICE}` : "timed out");
      attempts.interrupt(timeout, waitMs === 0 && bytes <= LARGE_UPLOAD_BYTES && !request.isTake);
    };
    const silence: Silence = new Silence(patienceMs, () => {
      const quietMs = attempt.transfer.progress?.elapsedMs ?? Infinity;
      if (quietMs < patienceMs) silence.reset(-quietMs);
      else giveUp();
    }, startMs);
    const late = isSmall ? new Silence(this.#lateMs, () => { this.#rotation.suspect(node); }, startMs) : undefined;
    const cancels = [
      onAbort(signal, () => {
        if (!request.outlastsAbort || attempt.transfer.isUnsent) attempts.interrupt(signal?.reason, isSmall);
        else if (attempt.transfer.halfClose?.()) silence.reset(); // otherwise the node's wait runs out
      }),
      onAbort(waitMs > 0 ? this.#silenceOf(node) : undefined, () => { if (attempts.awaitsHeaders) giveUp(); }),
    ];
    this.#uploadBytes += bytes;
    if (bytes > 0 && waitMs === 0 && !attempt.transfer.isShared && attempts.way !== "stream") {
      void silence.followUpload(() => this.#uploadBytes, async (end) => isSuccess(await this.#health(node, end)));
    }
    try {
      const [answered, response] = await answer;
      late?.stop();
      node = answered.node;
      const reply = new Reply(answered, response, request.isStream && isSuccess(response.status) ? [] : await readBody(response, silence));
      if (!request.outlastsAbort) signal?.throwIfAborted();
      if (answered === attempt) this.#rotation.restore(node);
      this.#hasAnswer ||= response.status < 500 || reply.json().error?.code !== undefined;
      return reply;
    } catch (error) {
      if (timeout || (signal?.aborted && (waitMs === 0 || attempt.sent.elapsedMs > BRIEF_WAIT_MS))) this.#rotation.suspect(node);
      signal?.throwIfAborted();
      const failure = failureAt(node, error, this.login);
      if (failure instanceof NotCarried) throw failure;
      this.#dispatch.check.forget(node);
      if (timeout) attempts.silent.push(node);
      else if (failure instanceof DistriKVError) this.#rotation.fail(node, failure);
      throw failure;
    } finally {
      late?.stop();
      silence.stop();
      for (const cancel of cancels) cancel();
      this.#uploadBytes -= bytes;
      attempts.usesLink = false;
    }
  }

  #silenceOf(node: string): AbortSignal | undefined {
    if (this.#silences.get(node)?.signal.aborted !== false) this.#silences.set(node, new AbortController());
    return this.#silences.get(node)?.signal;
  }

  async #answersProbe(node: string, signal: AbortSignal): Promise<boolean> {
    if (this.#usesGlobalFetch) await untilConnectEnds(node, signal);
    return !signal.aborted && (await this.#health(node, signal)) !== undefined;
  }

  /** The status of the node's health check, or undefined without an answer. */
  async #health(node: string, signal: AbortSignal): Promise<number | undefined> {
    return this.#get(node, "/healthz", signal).then(({ status }) => status, () => undefined);
  }

  /** A request of the client's own, without retries. */
  async #get(node: string, target: string, signal: AbortSignal, token?: string): Promise<{ status: number; body: Uint8Array[] }> {
    const transfer = this.#transport({ method: "GET", node, target, headers: headersOf({}, node, this.#tokenFor(node, token)) });
    const cancel = onAbort(signal, () => { transfer.abort(); });
    return transfer.response.then(async (response) => ({ status: response.status, body: await readBody(response) })).finally(cancel);
  }

  #urls(): string[] {
    const { nodes = [] } = this.#options;
    const given = ([] as string[]).concat(typeof nodes === "function" ? nodes() : nodes);
    if (given.length === 0) throw new TypeError("no nodes: give at least one URL in the option nodes, or omit that and set DISTRIKV_URL");
    const isKnown = given.length === this.#list.given.length && given.every((url, index) => url === this.#list.given[index]);
    // A path is relative to the page, whose URL can change.
    if (!isKnown || pageUrl()) this.#list = { given, urls: given.map((url) => this.#checked(url)) };
    return this.#list.urls;
  }

  #checked(given: string): string {
    const page = pageUrl();
    const url = page && /^\.{0,2}\//.test(given) ? new URL(given, page.href).href : given;
    const href = /^https?:\/\/[^@?#,]+$/.test(url) ? URL.parse(url)?.href : undefined;
    if (href === undefined) throw new TypeError(`a node must be a URL such as http://127.0.0.2:8080, not ${withoutSecrets(url)}`);
    if (this.#options.token !== undefined && !mayGetToken(href)) throw new TypeError(`a token needs an https URL, not ${url}`);
    this.#tokenFor(href, this.login?.token); // throws if the file does not allow the node
    return href.replace(/\/$/, "");
  }
}
