// Warms the client up for a startup snapshot of Node. Each process that starts from it counts once. run.py bundles it.
import { startupSnapshot } from "node:v8";
import { Client } from "distrikv/fetch";

new Client({ nodes: "http://127.0.0.1" }).increment("snapshot", 1, { signal: AbortSignal.abort() }).catch(() => undefined); // sends nothing
startupSnapshot.setDeserializeMainFunction(async () => {
  const client = new Client({ nodes: JSON.parse(process.env.NODES)[0].url, timeoutMs: 60_000 });
  console.log(String((await client.increment("snapshot")).value));
});
