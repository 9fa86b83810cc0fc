// A mock node that also serves the stream.
import { once } from "node:events";
import { pack, unpackMultiple } from "msgpackr";
import { WebSocketServer } from "ws";
import { ignore, mockNode } from "./mock_node.js";

/** Answers a get with its key as the value, and any other operation with a success. */
export const serve = ({ operations, reply }) => reply(operations.map(([code, key]) => [0, 1, 1, false, Buffer.from(code === 1 ? key : "")]));

/**
 * A test may replace `carry`, which gets each call on a stream, and `upgrade`. `carried` has those calls, `cancels` the cancelled ids,
 * and `streams` each stream's WebSocket. `topology` and `timeMs` are what the node reports.
 */
export async function streamingNode(t, carry = serve) {
  const [node, sockets] = [await mockNode(t), new WebSocketServer({ noServer: true })];
  Object.assign(node, { carry, carried: [], cancels: [], streams: [], upgrades: [], timeMs: 0, topology: { id: "1", version: 1, stream: true, shards: [] } });
  node.describe = (response) => response.end(JSON.stringify(node.topology));
  node.upgrade = (request, socket) => sockets.handleUpgrade(request, socket, Buffer.alloc(0), (stream) => {
    node.streams.push(Object.assign(stream, { socket, closed: once(stream, "close").catch(ignore) }));
    stream.on("error", ignore).on("message", (message) => {
      for (const [deadlineMs, name, request] of unpackMultiple(message)) {
        if (!request) node.cancels.push(deadlineMs);
        else take(stream, { deadlineMs, name, id: request[2], operations: request[5][2], key: request[5][2][0][1] });
      }
    });
  });
  function take(stream, call) {
    const send = (type, body) => stream.send(Buffer.concat([pack([node.timeMs, node.topology.version]), pack([1, type, call.id, body])]));
    node.carried.push(Object.assign(call, { stream, reply: (results) => send(1, results), fail: (code) => send(0, [code, "refused"]) }));
    node.carry(call);
  }
  node.server.on("upgrade", (request, socket) => (node.upgrades.push(request), node.upgrade(request, socket.on("error", ignore))));
  t.after(() => node.upgrades.forEach(({ socket }) => socket.destroy()));
  return node;
}
