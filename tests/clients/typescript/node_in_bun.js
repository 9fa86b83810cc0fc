// Bun's substitute for ws lacks what the stream needs, so `distrikv/node` makes plain requests there.
import assert from "node:assert/strict";
import http from "node:http";
import { Client } from "distrikv/node";
import { urls } from "./cluster.js";

const [paths, { end }] = [[], http.ClientRequest.prototype];
http.ClientRequest.prototype.end = function (...rest) {
  paths.push(this.path);
  return end.apply(this, rest);
};
await new Client({ nodes: urls, timeoutMs: 60_000 }).get("none");
assert.ok(paths.includes("/v1/batch"));
