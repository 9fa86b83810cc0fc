// An HTTP server in place of a node, for faults on real connections.
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

export const found = (value) => ({ status: 200, value, etag: '"1-1"' });
/** Answers each operation with its key as the value. */
export const echo = ({ keys, response }) => response.end(JSON.stringify({ results: keys.map(found) }));
export const ignore = () => undefined;
/** The tag {c} is in the shard "dead", and the key "a" in "sound". */
export const twoShards = (response) => response.end(JSON.stringify({ shards: [{ name: "sound", slots: [[0, 8191]] }, { name: "dead", slots: [[8192, 16383]] }] }));

/**
 * Ends with the test. A test may replace `handle`, and `describe`, which answers requests for the topology. `checks` counts those,
 * `probes` has the health checks, and `calls` all other requests.
 */
export async function mockNode(t, handle = echo, host = "127.0.0.1", port = 0) {
  const node = { handle, describe: (response) => response.writeHead(404).end(), checks: 0, calls: [], probes: [] };
  const server = createServer(async (request, response) => {
    if (request.url.endsWith("/v1/topology")) return node.checks++, node.describe(response);
    const body = JSON.parse((await text(request).catch(ignore)) || "{}");
    const call = { request, response, body, keys: (body.operations ?? []).map(({ key }) => key), closed: once(response, "close") };
    (request.url === "/healthz" ? node.probes : node.calls).push(call);
    node.handle(call);
  });
  await once(server.listen(port, host), "listening");
  t.after(() => server.close().closeAllConnections());
  return Object.assign(node, { server, url: `http://${host}:${server.address().port}` });
}
