// What the client takes from its process, if it has one: Node's modules, and where to connect if its options do not say so.
import type * as asyncHooks from "node:async_hooks";
import type * as diagnosticsChannel from "node:diagnostics_channel";
import type * as net from "node:net";
import type * as os from "node:os";

interface Modules {
  "node:async_hooks": typeof asyncHooks;
  "node:diagnostics_channel": typeof diagnosticsChannel;
  "node:net": typeof net;
  "node:os": typeof os;
}

const globals = globalThis as { process?: Partial<NodeJS.Process> };

/** An import would break a bundle for browsers. A bundler's own `process` lacks the method, and in Next.js's edge runtime it throws. */
export function builtinModule<Name extends keyof Modules>(name: Name): Modules[Name] | undefined {
  try {
    return globals.process?.getBuiltinModule?.(name);
  } catch {
    return undefined;
  }
}

function variable(name: string): string | undefined {
  return globals.process?.env?.[name];
}

export function defaultNodes(): string[] {
  return (variable("DISTRIKV_URL") ?? "").split(",").map((url) => url.trim()).filter(Boolean);
}

/** Empty if there is none. A program that names its nodes never gets it, because the token may be meant for another cluster. */
export function defaultCredentials({ nodes, token }: { nodes?: unknown; token?: unknown }): string {
  return nodes === undefined && token === undefined && defaultNodes().length > 0 ? variable("DISTRIKV_CREDENTIALS") ?? "" : "";
}
