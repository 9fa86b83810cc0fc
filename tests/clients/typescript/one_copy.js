// An ES module and a CommonJS module share the package's classes. run.py runs it in each runtime, and as a bundle.
import assert from "node:assert/strict";
import required from "./one_copy_handler.cjs";
import * as plain from "distrikv";
import * as withFetch from "distrikv/fetch";
import * as sessions from "distrikv/express-session";

for (const [at, imported] of [plain, withFetch, sessions].entries()) {
  for (const [name, value] of Object.entries(required.entryPoints[at])) {
    // Deno's require() ignores the condition "deno", and so gets Node's subclass.
    if (name === "Client" && "Deno" in globalThis) assert.ok(new imported.Client({ nodes: "http://127.0.0.1" }) instanceof value);
    else assert.equal(imported[name], value, name);
  }
}
assert.equal(plain.ConditionFailed, withFetch.ConditionFailed);

const queue = new plain.Client({ nodes: JSON.parse(process.env.NODES)[0].url, timeoutMs: 60_000 }).queue(`one-copy/${crypto.randomUUID()}`);
const stop = new AbortController();
queue.add("job")
  .then(() => queue.work(required.handler, { signal: stop.signal, onError: () => stop.abort() }))
  .then(async () => assert.equal((await queue.status()).dead, 1));
