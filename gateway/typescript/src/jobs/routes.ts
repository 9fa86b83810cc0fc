// Requests to the routes of queues.
import { percentEncoded } from "../bytes.js";
import type { Call, CallOptions } from "../call.js";
import { BadRequest, Unavailable } from "../errors.js";
import type { HttpRequest, Nodes, Reply } from "../nodes.js";
import { survivesPath } from "../path_check.js";
import { isMissing } from "../wait.js";

export type QueueRoute = "queues" | "take" | "jobs" | "dead" | "paused";

export const queuePath = (route: QueueRoute, queue: string): string => `/v1/${route}/${percentEncoded(queue)}`;

/** Throws BadRequest if the name of a queue or folder would not reach the node unchanged. */
export async function requireSafePath(nodes: Nodes, name: string, options: CallOptions): Promise<void> {
  if (await survivesPath(nodes, name, options)) return;
  throw new BadRequest(`a proxy may change the name ${JSON.stringify(name)} in a URL; avoid "//", "/./" and "/../" in it`);
}

/**
 * Returns a success or a `not_found`. Any other 404 is final only if all nodes answer so and no queue has ever been served,
 * because some proxies answer so while they have no backend.
 */
export async function askQueueRoute(nodes: Nodes, call: Call, request: HttpRequest): Promise<Reply> {
  const refusing = new Set<string>();
  return call.run(request, (reply) => {
    nodes.hasQueues ||= reply.response.status < 300;
    if (isMissing(reply)) return reply;
    if (reply.response.status !== 404) return reply.expect(200, 204);
    const route = request.path.split("/", 3).join("/");
    const message = `${reply.attempt.node} does not serve job queues at ${route}: a proxy may block that route`;
    refusing.add(reply.attempt.node);
    throw !nodes.hasQueues && call.route?.urls.every((url) => refusing.has(url)) ? new BadRequest(message) : new Unavailable(message);
  });
}
