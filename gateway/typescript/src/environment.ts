// Where a client connects if its options do not say so.

/** Browsers have none. */
function variable(name: string): string | undefined {
  return (globalThis as { process?: Partial<NodeJS.Process> }).process?.env?.[name];
}

export function defaultNodes(): string[] {
  return (variable("DISTRIKV_URL") ?? "").split(",").map((url) => url.trim()).filter(Boolean);
}

/** Empty if there is none. A program that names its nodes never gets it, because the token may be meant for another cluster. */
export function defaultCredentials({ nodes, token }: { nodes?: unknown; token?: unknown }): string {
  return nodes === undefined && token === undefined && defaultNodes().length > 0 ? variable("DISTRIKV_CREDENTIALS") ?? "" : "";
}
