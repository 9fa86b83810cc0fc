// The entry point `distrikv/node`: the names of `distrikv`, with a client that needs less CPU time.
import { Client as FetchClient } from "../client.js";
import type { ClientOptions as FetchClientOptions } from "../nodes.js";
import { checkedOptions } from "../options.js";
import { GetBatcher } from "./get_batcher.js";
import { httpTransport } from "./http_transport.js";

export * from "../index.js";

export interface ClientOptions extends FetchClientOptions {
  /** An Agent of node:http or node:https, for example to trust a private CA. Give it `keepAlive: true`, and no `maxSockets`. */
  agent?: { destroy(): void } | undefined;
}

/** Uses node:http, and sends concurrent gets as one request. With a `fetch` it does neither, because that may add each caller's credentials. */
export class Client extends FetchClient {
  constructor(options: ClientOptions) {
    const { agent, ...common } = checkedOptions("client", options, ["agent"]);
    if (agent && common.fetch) throw new TypeError("give either agent or fetch, not both");
    super(common, common.fetch ? {} : { transport: httpTransport(agent), reader: (nodes) => new GetBatcher(nodes) });
  }
}
