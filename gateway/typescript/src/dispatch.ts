// Sends a request to the node that was chosen for it, on the stream or as a plain request, and learns the topology on the way.
import type { Background } from "./background.js";
import { jsonIn } from "./bytes.js";
import { ClusterCheck, topologyRequest } from "./cluster_check.js";
import { TOPOLOGY_RETRY_MS, TOPOLOGY_VALID_MS } from "./lanes.js";
import { type Layout, Primaries } from "./primaries.js";
import { readBody } from "./silence.js";
import { NotCarried, type Stream, type StreamCall, type Streams } from "./streams.js";
import { Stopwatch } from "./time.js";
import type { Outgoing, Transfer, Transport } from "./transport.js";

type Target = Pick<Outgoing, "node" | "headers">;

/** How a request may use the stream. */
export interface StreamUse {
  readonly call: StreamCall;
  /** The call has no turn for a plain request. */
  readonly isRequired: boolean;
  readonly timeoutMs: number;
}

/** Where the client reads /v1/topology. With TLS the certificate identifies the cluster, so that is only for speed. */
export type TopologySources = "none" | "without TLS" | "all";

export class Dispatch {
  primaries = new Primaries();
  /** Whether the last call that could use a stream has got one. */
  expectsStream = false;
  readonly check: ClusterCheck;
  /** By node: the last reading of its topology that was no check. */
  readonly #readings = new Map<string, { transfer: Transfer; since: Stopwatch }>();
  /** The nodes that serve the stream, each with the last one that the client has joined. A check counts for all of a stream's life. */
  readonly #streaming = new Map<string, { stream: Stream; target: Target } | undefined>();

  constructor(private readonly transport: Transport, readonly streams: Streams | undefined, private readonly background: Background,
    readonly sources: TopologySources, urls: () => readonly string[]) {
    this.check = new ClusterCheck(transport, urls, (node, layout) => { this.#take(node, layout); });
  }

  /** It or its `response` may throw NotCarried. Without `hasAnswer` this may be a program's only call, which needs no topology. */
  send(request: Outgoing, use: StreamUse | undefined, hasAnswer: boolean): Transfer {
    const hasSameToken = this.#streaming.get(request.node)?.target.headers.Authorization === request.headers.Authorization; // a file's can change
    const ready = use && hasSameToken && this.readyStream(request.node);
    if (ready) return ready.send(use.call, use.timeoutMs);
    if (this.sources !== "none" && request.node.startsWith("http:")) return this.check.send(request, () => this.#start(request, use));
    const transfer = this.#start(request, use);
    if (this.sources === "all" && hasAnswer) this.#readTopology(request, TOPOLOGY_VALID_MS);
    return transfer;
  }

  /** The node's stream, if a call can use it at once. */
  readyStream(node: string): Stream | undefined {
    const joined = this.#streaming.get(node);
    if (!joined?.stream.isReady) return undefined;
    if (joined.stream.topologyVersion > (this.primaries.layout.version ?? 0)) this.#readTopology(joined.target, TOPOLOGY_RETRY_MS);
    this.expectsStream = true;
    return joined.stream;
  }

  #start(request: Outgoing, use: StreamUse | undefined): Transfer {
    if (!use) return this.transport(request);
    const { node, headers } = request;
    const stream = this.#streaming.has(node) ? this.streams?.to(request) : undefined;
    this.expectsStream = stream !== undefined;
    if (!stream && use.isRequired) throw new NotCarried("the node has no stream");
    if (!stream) return this.transport(request);
    this.#streaming.set(node, { stream, target: { node, headers } });
    return stream.send(use.call, use.timeoutMs);
  }

  /** In the background, unless the last reading at that node is younger than `validMs`. */
  #readTopology(request: Target, validMs: number): void {
    const last = this.#readings.get(request.node);
    if (last && last.since.elapsedMs < validMs) return;
    for (const [node, { transfer, since }] of this.#readings) {
      if (node !== request.node && since.elapsedMs < TOPOLOGY_VALID_MS) continue;
      transfer.abort();
      this.#readings.delete(node);
    }
    const transfer = this.transport(topologyRequest(request));
    this.#readings.set(request.node, { transfer, since: new Stopwatch() });
    const body = this.background.run(transfer, transfer.response.then(readBody));
    body.then((pieces) => { this.#take(request.node, jsonIn(pieces)); }).catch(() => undefined);
  }

  #take(node: string, layout: Layout): void {
    if (!Array.isArray(layout.shards)) return;
    this.primaries = new Primaries(layout);
    if (layout.stream !== true) this.#streaming.delete(node);
    else if (!this.#streaming.has(node)) this.#streaming.set(node, undefined);
  }
}
