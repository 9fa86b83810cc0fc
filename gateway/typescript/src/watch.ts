// Watches: server-sent events, parsed here because EventSource can neither send a token nor change nodes.
import { type Bytes, checkedBytes } from "./bytes.js";
import { type Abortable, Call } from "./call.js";
import { Entry, type EntryJson, Keyed, keyOf } from "./entry.js";
import { DistriKVError, InternalError, isTransient, Unavailable } from "./errors.js";
import type { HttpRequest, Nodes, Reply } from "./nodes.js";
import { checkedOptions } from "./options.js";
import { reserveRequest } from "./request_limit.js";
import { Silence } from "./silence.js";
import { Backoff, checkedMs, onAbort, Stopwatch } from "./time.js";
import { fromEtag, type Version } from "./versions.js";
import { WatchMoves } from "./watch_moves.js";

export interface WatchOptions extends Abortable {
  /** The `resumeToken` of an event. Default: now. */
  after?: string | undefined;
  /** Begin with the present records, between the events "reset" and "synced". There is then no "gap". */
  initial?: boolean | undefined;
  keysOnly?: boolean | undefined;
  /** Also yield "progress", about once a second, if only other keys have changed. It has a newer `resumeToken`. */
  progress?: boolean | undefined;
  /** Throw Unavailable after this long without a node. Default: 30,000. Infinity never gives up. */
  reconnectTimeoutMs?: number | undefined;
}

/** A key that is gone. */
export class Deletion extends Keyed {
  readonly version: Version;
  /** Its TTL or its lease ended. */
  readonly expired: boolean;

  constructor(json: EntryJson & { expired?: boolean }) {
    super(keyOf(json));
    this.version = fromEtag(json.etag);
    this.expired = json.expired ?? false;
  }
}

type Change =
  | (Entry & { kind: "put" })
  | (Deletion & { kind: "delete" })
  | { kind: "gap"; shard: string; reason: "too_old" | "diverged"; message: string }
  | { kind: "open" | "reset" | "synced" | "progress" };

/** "open" repeats at each reconnection. `resumeToken` is undefined only before the first "open". */
export type WatchEvent = Change & {
  resumeToken: string | undefined;
  /** The next event belongs to the same group: a transaction may be incomplete until then. */
  more?: true;
};

type MarkedChange = Change & Pick<WatchEvent, "more">;

/** Unless the response announces the interval of its heartbeats. A proxy may drop that header. */
const DEFAULT_SILENCE_MS = 25_000;
const MISSED_HEARTBEATS = 3;
const RECONNECT_TIMEOUT_MS = 30_000;
/** Another node may already know a new user or grant. */
const REFUSAL_GRACE_MS = 1000;

interface Stream {
  reply: Reply;
  silenceMs: number;
}

/** Yields the fields of each event. Ends when the stream ends, fails or is silent, or the signal is aborted. */
async function* fieldsOf({ reply, silenceMs }: Stream, signal: AbortSignal): AsyncGenerator<Map<string, string>, void> {
  const close = (): void => { reply.attempt.transfer.abort(); };
  const cancel = onAbort(signal, close);
  const decoder = new TextDecoder();
  let fields = new Map<string, string>();
  let partial = "";
  try {
    for (;;) {
      const silence = new Silence(silenceMs, close);
      const piece = await reply.response.read().catch(() => undefined);
      silence.stop();
      if (!piece) return;
      const lines = decoder.decode(piece, { stream: true }).split("\n");
      lines[0] = partial + (lines[0] ?? "");
      partial = lines.pop() ?? "";
      for (const line of lines) {
        const colon = line.indexOf(": ");
        if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 2));
        if (line !== "") continue;
        yield fields;
        fields = new Map();
      }
    }
  } finally {
    cancel();
    close();
  }
}

function writeOf(kind: "put" | "delete", data: string): MarkedChange {
  const json = JSON.parse(data) as EntryJson & { more?: boolean };
  if (keyOf(json).length === 0) throw new TypeError("the event has no key");
  const change: MarkedChange = kind === "put" ? Object.assign(new Entry(json), { kind }) : Object.assign(new Deletion(json), { kind });
  if (json.more) change.more = true;
  return change;
}

/**
 * Undefined for heartbeats and unknown events. After "error" the stream ends, and the next connection gets the refusal.
 * Throws if the event cannot be parsed.
 */
function changeOf(kind: string | undefined, data = ""): MarkedChange | undefined {
  if (kind === undefined && data !== "") throw new TypeError("the event has no name");
  switch (kind) {
    case "put": case "delete": return writeOf(kind, data);
    case "gap": return { ...(JSON.parse(data) as Extract<Change, { kind: "gap" }>), kind };
    case "open": case "reset": case "synced": return { kind };
    default: return undefined;
  }
}

function connect(nodes: Nodes, request: HttpRequest, retryMs: number, signal: AbortSignal): Promise<Stream> {
  return new Call(nodes, "harmless", { signal }).run(request, (reply) => {
    reply.expect(200);
    const silenceMs = MISSED_HEARTBEATS * Number(reply.header("X-Heartbeat-Ms")) || DEFAULT_SILENCE_MS;
    if (reply.header("Content-Type")?.startsWith("text/event-stream")) return { reply, silenceMs };
    reply.attempt.transfer.abort();
    throw reply.error();
  }, retryMs);
}

/** Where a watch is, across its connections. */
class Follower {
  readonly #moves = new WatchMoves();
  /** False from a change that has no resume token until the first token. */
  #canResume = true;
  /** The token before the last event that could not be parsed. */
  #unreadableAt: string | undefined | null = null;

  constructor(public resumeToken: string | undefined, private readonly reportsProgress: boolean) {}

  /**
   * Takes the fields of an event or a heartbeat, and returns the events that are due. `group` holds those of this connection
   * until their last one has arrived, or a new connection could put another shard's events between them.
   */
  take(fields: Map<string, string>, node: string, group: WatchEvent[]): WatchEvent[] {
    const parsed = this.#parse(fields, node);
    const isWithinGroup = parsed ? parsed.more : group.length > 0;
    const change = isWithinGroup ? parsed : this.#advance(fields, parsed, node);
    if (change) group.push(Object.assign(change, { resumeToken: fields.get("id") ?? this.resumeToken }));
    return isWithinGroup ? [] : group.splice(0);
  }

  /** Throws Unavailable if the watch should continue at another node. */
  #advance(fields: Map<string, string>, change: Change | undefined, node: string): Change | undefined {
    const before = this.resumeToken;
    this.resumeToken = fields.get("id") ?? before;
    this.#canResume = Boolean(this.resumeToken) || (this.#canResume && !change);
    if (fields.has("event")) return change;
    const unreachable = fields.get("unreachable")?.split(" ") ?? [];
    if (this.#canResume && this.#moves.shouldLeave(unreachable.length)) throw new Unavailable(`${node} cannot reach ${unreachable.join(" ")}`);
    return this.reportsProgress && this.resumeToken !== before ? { kind: "progress" } : undefined;
  }

  /** The next connection resumes before an event that cannot be parsed. If it is unreadable there too, the caller must know. */
  #parse(fields: Map<string, string>, node: string): MarkedChange | undefined {
    try {
      return changeOf(fields.get("event"), fields.get("data"));
    } catch (cause) {
      const isRepeated = this.#unreadableAt === this.resumeToken;
      this.#unreadableAt = this.resumeToken;
      throw new (isRepeated ? InternalError : Unavailable)(`${node} sent an event that cannot be parsed`, { cause });
    }
  }
}

async function* follow(nodes: Nodes, prefixes: Bytes | readonly Bytes[], options: WatchOptions,
  signal: AbortSignal): AsyncGenerator<WatchEvent, void> {
  const timeoutMs = checkedMs("reconnectTimeoutMs", options.reconnectTimeoutMs ?? RECONNECT_TIMEOUT_MS, 0);
  const prefix = [prefixes].flat().map((one) => checkedBytes("prefix", one));
  if (prefix.length === 0) throw new TypeError('a watch needs at least one prefix; "" means all keys');
  const query = { prefix, initial: options.initial, keys_only: options.keysOnly };
  const follower = new Follower(options.after, options.progress ?? false);
  let lost: Stopwatch | undefined = new Stopwatch();
  let backoff = new Backoff();
  for (;;) {
    let stream: Stream | undefined;
    try {
      const request = { method: "GET", path: "/v1/watch", query: { ...query, after: follower.resumeToken }, isStream: true } as const;
      stream = await connect(nodes, request, timeoutMs - lost.elapsedMs, signal);
      const group: WatchEvent[] = [];
      for await (const fields of fieldsOf(stream, signal)) {
        signal.throwIfAborted();
        const events = follower.take(fields, stream.reply.attempt.node, group);
        if (fields.get("event") !== "error") [lost, backoff] = [undefined, new Backoff()];
        for (const event of events) {
          signal.throwIfAborted();
          yield event;
        }
      }
      throw new Unavailable("the watch has lost its connection");
    } catch (error) {
      signal.throwIfAborted();
      if (stream && error instanceof InternalError) throw error;
      if (stream) nodes.avoid(stream.reply.attempt.node);
      lost ??= new Stopwatch();
      if (!(error instanceof DistriKVError) || lost.elapsedMs > (isTransient(error) ? timeoutMs : REFUSAL_GRACE_MS)) throw error;
    }
    await backoff.pause(signal);
  }
}

/** No caller sees it. */
const DISPOSED = new Error("the watch was disposed");

/** A generator's own disposal would wait for a pending next(), and so for the next change. This one ends that, and a loop over it. */
export function watch(nodes: Nodes, prefixes: Bytes | readonly Bytes[], options: WatchOptions): AsyncGenerator<WatchEvent, void> {
  const end = new AbortController();
  const events = (async function* () {
    const { signal } = checkedOptions("watch", options);
    const free = reserveRequest();
    const cancel = onAbort(signal, () => { end.abort(signal?.reason); });
    try {
      yield* follow(nodes, prefixes, options, end.signal);
    } catch (error) {
      if (error === DISPOSED) return;
      throw error instanceof DistriKVError ? nodes.observer.named(error, { name: "watch", key: [prefixes].flat()[0] }, signal) : error;
    } finally {
      cancel();
      free();
    }
  })();
  events[Symbol.asyncDispose] = async () => {
    end.abort(DISPOSED);
    await events.return();
  };
  return events;
}
