// A host name may have the addresses of several nodes. New connections try those last at which a request has got no answer.
import type { Agent } from "node:http";
import type { LookupFunction, Socket } from "node:net";
import { getBuiltinModule } from "node:process";

/** Of a cluster. A client that has seen more remembers some that are gone. */
export const MOST_NODES = 1024;

/** The most recent one comes last. */
const unanswered = new Set<string>();
/** The host names that have several addresses of one family. */
const sharedNames = new Set<string>();

function remember(all: Set<string>, one: string): void {
  if (all.size >= MOST_NODES) all.clear();
  all.delete(one);
  all.add(one);
}

/** Keeps the first family in front, because the other may be unreachable. Node then tries the addresses in turn until one connects. */
export const lookup: LookupFunction = (hostname, options, callback) => {
  // An import would miss a lookup that the application installs later, such as a cache.
  getBuiltinModule("node:dns").lookup(hostname, options, (error, found, family) => {
    if (!Array.isArray(found)) {
      callback(error, found, family);
      return;
    }
    const isOfFirstFamily = (one: typeof found[number]): boolean => one.family === found[0]?.family;
    if (found.filter(isOfFirstFamily).length > 1) remember(sharedNames, hostname);
    const order = [...unanswered];
    const rank = (one: typeof found[number]): number => order.indexOf(one.address) + (isOfFirstFamily(one) ? 0 : MOST_NODES);
    callback(error, [...found].sort((a, b) => rank(a) - rank(b)));
  });
};

export function noteUnanswered(socket: Socket | null | undefined): void {
  const address = socket?.remoteAddress;
  if (address !== undefined) remember(unanswered, address);
}

/** Closes the idle connections that lead where `silent` does, because a retry would take one of those. */
export function closeIdleLike(silent: Socket | null, hostname: string, agent: Agent): void {
  if (!silent || !sharedNames.has(hostname)) return;
  for (const idle of Object.values((agent as Partial<Agent>).freeSockets ?? {}).flatMap((sockets) => sockets ?? [])) {
    if (idle.remoteAddress === silent.remoteAddress && idle.remotePort === silent.remotePort) idle.destroy();
  }
}
