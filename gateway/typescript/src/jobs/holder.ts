// The name by which a hold shows its worker.

const MOST_LENGTH = 200;

interface Globals {
  Deno?: unknown;
  /** An import of node:os would break a bundle for browsers. A bundler's own `process` lacks the method. */
  process?: { pid?: number; getBuiltinModule?(name: "node:os"): { hostname(): string } };
}

/** HOST:PID, or undefined where there is no process. Deno would ask its user for the permission to read the host's name. */
export function holderName(): string | undefined {
  const { Deno, process } = globalThis as Globals;
  if (process?.pid === undefined) return undefined;
  const host = Deno ? undefined : process.getBuiltinModule?.("node:os").hostname();
  return `${host ?? "?"}:${String(process.pid)}`.replace(/[^ -~]/gu, "?").slice(-MOST_LENGTH);
}
