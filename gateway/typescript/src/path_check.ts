// A proxy that decodes a path also normalizes it: nginx turns the key "a//b" into "a/b", and "a/../b" into "b".
// Behind one, such keys must travel in batches. A batch cannot wait, so waits and locks poll.
import { type Bytes, toBinary } from "./bytes.js";
import { Call, type CallOptions } from "./call.js";
import { isTransient } from "./errors.js";
import type { Nodes } from "./nodes.js";

export const KEY_POLL_MS = 500;
const MARKER = "path_check";
/** Every node refuses this request. Only if its slash was decoded does the node see a touch, and complain about the parameter. */
const REQUEST = { method: "POST", path: "/v1/kv/k%2Ftouch", query: { [MARKER]: 1 } } as const;

const keepsPaths = new WeakMap<Nodes, boolean>();

/** Whether the key reaches the node unchanged in a path. The first key for which that matters costs a request. */
export async function survivesPath(nodes: Nodes, key: Bytes, { signal, timeoutMs }: CallOptions): Promise<boolean> {
  if (!/\/\/|\/\.\.?(\/|$)/.test(`/${toBinary(key)}`)) return true;
  return keepsPaths.get(nodes) ?? new Call(nodes, "harmless", { signal, timeoutMs, isUrgent: true }).run(REQUEST, (reply) => {
    const error = reply.error();
    if (isTransient(error)) throw error;
    // Any other answer proves nothing, and a batch is always safe.
    if (reply.json().error?.code === "bad_request") keepsPaths.set(nodes, !error.message.includes(MARKER));
    return keepsPaths.get(nodes) ?? false;
  });
}
