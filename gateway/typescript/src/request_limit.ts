// Bun runs a limited number of requests at once in a process, and queues the others. If waits took them all, no lease would be renewed.

const BUN_DEFAULT_LIMIT = 256;
/** The rest is for renewals and ordinary calls. */
const WAITING_SHARE = 0.75;

const bun = (globalThis as { Bun?: { env: Record<string, string | undefined> } }).Bun;
/** Bun reads the variable only when it starts. */
const limit = bun ? Number(bun.env.BUN_CONFIG_MAX_HTTP_REQUESTS) || BUN_DEFAULT_LIMIT : Infinity;
let reserved = 0;

/** Undefined outside of a browser. */
export function pageUrl(): Location | undefined {
  return (globalThis as { location?: Location }).location;
}

/** Browsers and Bun run few requests at once, so one that stayed open could block a retry or a renewal. */
export function hasRequestLimit(): boolean {
  return limit < Infinity || pageUrl() !== undefined;
}

/** For a wait, lock or watch, which keeps a request open. Call the result once, at its end. Throws RangeError at the limit. */
export function reserveRequest(): () => void {
  if (reserved >= WAITING_SHARE * limit) {
    throw new RangeError(`this process already has ${String(reserved)} waits, locks and watches, and Bun runs only ${String(limit)} ` +
      "requests at once; start it with a higher BUN_CONFIG_MAX_HTTP_REQUESTS");
  }
  reserved++;
  return () => { reserved--; };
}

export async function withReservedRequest<T>(work: () => Promise<T>): Promise<T> {
  const free = reserveRequest();
  try {
    return await work();
  } finally {
    free();
  }
}
