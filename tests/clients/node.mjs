// Node's two clients: `node node.mjs fetch` and `node node.mjs http`.
import http from "node:http";
import readline from "node:readline";
import { Readable } from "node:stream";

const SECONDS = 30; // that a request may take
const PIECE = 64 * 1024; // of a stream

function* pieces(body) {
  const content = Buffer.from(body);
  for (let at = 0; at < content.length; at += PIECE) yield content.subarray(at, at + PIECE);
}

const clients = {
  fetch: {
    async ask({ method, url, headers, body, stream }) {
      const sent = stream ? { body: Readable.toWeb(Readable.from(pieces(body))), duplex: "half" } : { body };
      const answer = await fetch(url, { method, headers, ...sent, signal: AbortSignal.timeout(SECONDS * 1000) });
      return { status: answer.status, body: await answer.text() };
    },
    async watch(url, headers) {
      return Readable.fromWeb((await fetch(url, { headers })).body);
    },
  },
  http: {
    ask({ method, url, headers, body, stream }) {
      return new Promise((resolve, reject) => {
        const sent = http.request(url, { method, headers, timeout: SECONDS * 1000 }, async (answer) => {
          try {
            resolve({ status: answer.statusCode, body: Buffer.concat(await answer.toArray()).toString() });
          } catch (problem) {
            reject(problem);
          }
        });
        sent.on("error", reject);
        sent.on("timeout", () => sent.destroy(new Error("timeout")));
        if (stream) Readable.from(pieces(body)).pipe(sent);
        else sent.end(body ?? undefined);
      });
    },
    watch(url, headers) {
      return new Promise((resolve, reject) => http.get(url, { headers }, resolve).on("error", reject));
    },
  },
};

const client = clients[process.argv[2]];
const print = (found) => process.stdout.write(JSON.stringify(found) + "\n");
for await (const line of readline.createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  try {
    if (request.watch) {
      for await (const text of readline.createInterface({ input: await client.watch(request.watch, request.headers) })) print({ line: text });
    } else {
      print(await client.ask(request));
    }
  } catch (problem) {
    print({ error: `${problem} ${problem.cause ?? ""}` });
  }
}
