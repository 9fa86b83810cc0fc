// The name by which a hold shows its worker.
import { builtinModule } from "../environment.js";

const MOST_LENGTH = 200;

/** HOST:PID, or undefined where there is no process. Deno would ask its user for the permission to read the host's name. */
export function holderName(): string | undefined {
  const { Deno, process } = globalThis as { Deno?: unknown; process?: { pid?: number } };
  if (process?.pid === undefined) return undefined;
  const host = Deno ? undefined : builtinModule("node:os")?.hostname();
  return `${host ?? "?"}:${String(process.pid)}`.replace(/[^ -~]/gu, "?").slice(-MOST_LENGTH);
}
