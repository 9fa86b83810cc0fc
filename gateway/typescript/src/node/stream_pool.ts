// The streams of a process. Clients with the same agent, node and token share one, as they share connections. So a client needs no closing.
import type { Agent } from "node:http";
import type { Stream, Streams } from "../streams.js";
import type { Outgoing } from "../transport.js";
import type { AgentOf } from "./http_transport.js";
import { NodeStream } from "./stream.js";
import { callOf } from "./stream_format.js";

const pools = new WeakMap<Agent, StreamPool>();

class StreamPool {
  /** The latest one for each node and token. One that has ended stays for as long as its patience. */
  readonly #streams = new Map<string, NodeStream>();

  constructor(private readonly agent?: Agent) {}

  to(target: Pick<Outgoing, "node" | "headers">): Stream | undefined {
    const name = `${target.node} ${target.headers.Authorization ?? ""}`;
    const last = this.#streams.get(name);
    if (last?.isReady) return last;
    if (last?.state === "opening") return last.isLate ? undefined : last;
    if (last?.state === "failed" && last.since.elapsedMs < last.patienceMs) return undefined;
    for (const [other, { state, since, patienceMs }] of this.#streams) {
      if ((state === "closed" || state === "failed") && since.elapsedMs >= patienceMs) this.#streams.delete(other);
    }
    const stream = new NodeStream(target, this.agent, last?.patienceMs);
    this.#streams.set(name, stream);
    return stream;
  }
}

const defaultPool = new StreamPool();

function poolOf(agent: Agent | undefined): StreamPool {
  if (!agent) return defaultPool;
  const pool = pools.get(agent) ?? new StreamPool(agent);
  pools.set(agent, pool);
  return pool;
}

export function streamsOf(agentOf: AgentOf): Streams {
  return { callOf, to: (target) => poolOf(agentOf(target.node)).to(target) };
}
