// Requests to the routes of queues.
import type { Call } from "../call.js";
import { BadRequest, Unavailable } from "../errors.js";
import type { HttpRequest, Nodes, Reply } from "../nodes.js";
import { isMissing } from "../wait.js";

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
    const message = `${reply.attempt.node} does not serve job queues: a proxy blocks their routes, or it runs a release before 0.8.0`;
    refusing.add(reply.attempt.node);
    throw !nodes.hasQueues && call.route?.urls.every((url) => refusing.has(url)) ? new BadRequest(message) : new Unavailable(message);
  });
}
