// The entry point `distrikv/node`, which is also `distrikv` in Node: the names of `distrikv/fetch`, with a client that needs less CPU time.
import { createHash } from "node:crypto";
import type { Agent } from "node:http";
import { Client as FetchClient } from "../client.js";
import { defaultCredentials } from "../environment.js";
import type { ClientOptions as FetchClientOptions } from "../nodes.js";
import { checkedOptions } from "../options.js";
import { CredentialsFile } from "./credentials.js";
import { type AgentOf, agentTrusting, httpTransport } from "./http_transport.js";
import { streamsOf } from "./stream_pool.js";

export * from "../index.js";

export interface ClientOptions extends FetchClientOptions {
  /**
   * The path of a credentials file, which has the token and the CA. With `agent` or `fetch`, only the token is used.
   * Without `nodes` and `token`, the default is the environment variable DISTRIKV_CREDENTIALS. "" means none.
   */
  credentials?: string | undefined;
  /** An Agent of node:http or node:https, for example to trust a private CA. Give it `keepAlive: true`, and no `maxSockets`. */
  agent?: { destroy(): void } | undefined;
  /** False sends each call as a plain request, instead of many on one WebSocket. Default: true. */
  stream?: boolean | undefined;
}

function sha256(...pieces: Uint8Array[]): string {
  const hash = createHash("sha256");
  for (const piece of pieces) hash.update(piece);
  return hash.digest("hex");
}

/** Uses node:http, and a stream for small calls. With a `fetch` it uses neither, because that may add each caller's credentials. */
export class Client extends FetchClient {
  constructor(options: ClientOptions = {}) {
    checkedOptions("client", options, ["agent", "credentials", "stream"]);
    const { agent, credentials = defaultCredentials(options), stream, ...common } = options as ClientOptions & { agent?: Agent };
    if (agent && common.fetch) throw new TypeError("give either agent or fetch, not both");
    if (credentials !== "" && common.token !== undefined) throw new TypeError("give either credentials or token, not both");
    const login = credentials === "" ? undefined : new CredentialsFile(credentials);
    const agentOf: AgentOf = (node) => agent ?? (login?.ca && node.startsWith("https:") ? agentTrusting(login.ca) : undefined);
    // Bun replaces ws by a WebSocket that does not show its socket, and so keeps the process alive.
    const streams = stream === false || "Bun" in globalThis ? undefined : streamsOf(agentOf);
    super(common, common.fetch ? { sha256, login } : { sha256, login, transport: httpTransport(agentOf), streams });
  }

  /** @internal A client of `distrikv/fetch` counts too, as it does where `distrikv` is that entry point. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return Function.prototype[Symbol.hasInstance].call(this === Client ? FetchClient : this, value);
  }
}
