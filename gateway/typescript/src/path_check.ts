// A proxy that decodes a path also normalizes it: nginx turns the key "a//b" into "a/b", and "a/../b" into "b".
// Behind one, such keys must travel in batches. A batch cannot wait, so waits and locks poll.
import { type Bytes, joined, keyPath, toBinary, toBytes } from "./bytes.js";
import { Call, type CallOptions } from "./call.js";
import { isTransient } from "./errors.js";
import type { Nodes } from "./nodes.js";

export const KEY_POLL_MS = 500;
/** Makes any key too long. The node refuses it without a shard, and reports the length that has arrived. */
const SUFFIX = `${"x".repeat(480)}//./`;

const keepsPaths = new WeakMap<Nodes, boolean>();

/** Whether the key reaches the node unchanged in a path. The first key for which that matters costs a request. */
export async function survivesPath(nodes: Nodes, key: Bytes, { signal, timeoutMs, trace }: CallOptions): Promise<boolean> {
  if (!/\/\/|\/\.\.?(\/|$)/.test(`/${toBinary(key)}`)) return true;
  // A GET below the caller's own key, because a proxy may allow nothing else.
  const probe = joined([toBytes(key), toBytes(SUFFIX)]);
  const request = { method: "GET", path: keyPath(probe) as string } as const;
  return keepsPaths.get(nodes) ?? new Call(nodes, "harmless", { signal, timeoutMs, trace, isUrgent: true }).run(request, (reply) => {
    const error = reply.error();
    if (isTransient(error)) throw error;
    // Any other answer proves nothing, and a batch is always safe.
    if (reply.json().error?.code === "too_large") keepsPaths.set(nodes, error.message.includes(` ${String(probe.length)} bytes`));
    return keepsPaths.get(nodes) ?? false;
  });
}
