// Prints which client the plain import has given, after a call. run.py runs it in each runtime, and as a bundle.
import { Client } from "distrikv";

const { fetch } = globalThis;
let transport = "node:http";
globalThis.fetch = (...parameters) => ((transport = "fetch"), fetch(...parameters));
new Client({ nodes: JSON.parse(process.env.NODES)[0].url, timeoutMs: 60_000 }).get("entry").then(() => console.log(transport));
