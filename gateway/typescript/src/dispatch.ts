// Sends a request to the node that was chosen for it, and learns the topology on the way.
import type { Background } from "./background.js";
import { jsonIn } from "./bytes.js";
import { ClusterCheck, topologyRequest } from "./cluster_check.js";
import { TOPOLOGY_VALID_MS } from "./lanes.js";
import { type Layout, Primaries } from "./primaries.js";
import { readBody } from "./silence.js";
import { Stopwatch } from "./time.js";
import type { Outgoing, Transfer, Transport } from "./transport.js";

/** Where the client reads /v1/topology. With TLS the certificate identifies the cluster, so that is only for speed. */
export type TopologySources = "none" | "without TLS" | "all";

export class Dispatch {
  primaries = new Primaries();
  readonly check: ClusterCheck;
  /** By node: the last reading of its topology that was no check. */
  readonly #readings = new Map<string, { transfer: Transfer; since: Stopwatch }>();

  constructor(private readonly transport: Transport, private readonly background: Background, readonly sources: TopologySources) {
    this.check = new ClusterCheck(transport, (layout) => { this.#take(layout); });
  }

  /** Without `hasAnswer` this may be a program's only call, which gains nothing from the topology. */
  send(request: Outgoing, hasAnswer: boolean): Transfer {
    if (this.sources !== "none" && request.node.startsWith("http:")) return this.check.send(request);
    const transfer = this.transport(request);
    if (this.sources === "all" && hasAnswer) this.#readTopology(request, TOPOLOGY_VALID_MS);
    return transfer;
  }

  /** In the background, unless the last reading at that node is younger than `validMs`. */
  #readTopology(request: Outgoing, validMs: number): void {
    const last = this.#readings.get(request.node);
    if (last && last.since.elapsedMs < validMs) return;
    for (const [node, { transfer, since }] of this.#readings) {
      if (node !== request.node && since.elapsedMs < TOPOLOGY_VALID_MS) continue;
      transfer.abort();
      this.#readings.delete(node);
    }
    const transfer = this.transport(topologyRequest(request));
    this.#readings.set(request.node, { transfer, since: new Stopwatch() });
    this.background.run(transfer, transfer.response.then(readBody)).then((body) => { this.#take(jsonIn(body)); }).catch(() => undefined);
  }

  #take(layout: Layout): void {
    if (Array.isArray(layout.shards)) this.primaries = new Primaries(layout);
  }
}
