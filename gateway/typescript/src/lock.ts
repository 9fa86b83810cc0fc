// A lock: a key that is attached to a lease of its own. Its version is the fencing token.
import { executeOne, putRequest } from "./batch.js";
import type { Bytes } from "./bytes.js";
import { Call, type CallOptions, randomKey } from "./call.js";
import { ConditionFailed, LeaseEnded, LockTimeout } from "./errors.js";
import { Lease } from "./lease.js";
import type { Nodes } from "./nodes.js";
import { type Fields, ifMissing, ifVersion, op, type Operation } from "./operations.js";
import { checkedOptions } from "./options.js";
import { onAbort, sleep, Stopwatch, withAnySignal } from "./time.js";
import { fromEtag, type Version } from "./versions.js";
import { LONGEST_WAIT_MS, slices, wait, type WaitOptions, waitPath } from "./wait.js";

export interface LockOptions extends WaitOptions {
  /** What others read at the key, such as the leader's name. */
  value?: Bytes | undefined;
  /** Of the lock's lease. Default: 15,000. */
  ttlMs?: number | undefined;
}

const DEFAULT_TTL_MS = 15_000;
/** Nodes take a wait of up to an hour, including the time already waited. */
const LONGEST_WAITED_MS = 3_600_000 - LONGEST_WAIT_MS;
const POLL_MS = 100;

/** Returns the version of the put. Each request is idempotent (rule K2), and keeps the position in the queue (K3). */
async function waitForKey(nodes: Nodes, path: string, put: Fields, options: WaitOptions): Promise<Version> {
  const timeout = new LockTimeout("the lock is still held at the timeout");
  let started: Stopwatch | undefined;
  for (const ms of slices(options)) {
    const waitedMs = Math.min(Math.floor(started?.elapsedMs ?? 0), LONGEST_WAITED_MS);
    started ??= new Stopwatch();
    try {
      // Harmless, because the caller revokes the lease after any failure.
      const call = new Call(nodes, "harmless", { signal: options.signal }, { ms, waitedMs });
      return await call.run(putRequest(nodes, path, put, randomKey()), (reply) => fromEtag(reply.expect(200, 201).header("ETag")));
    } catch (error) {
      if (!(error instanceof ConditionFailed)) throw error;
      timeout.version = error.version;
    }
  }
  throw timeout;
}

export class Lock {
  readonly #nodes: Nodes;
  readonly #lease: Lease;
  readonly #loss = new AbortController();
  #hasChanged = false;
  #released: Promise<boolean> | undefined;

  /** `token` grows with each holder. Send it with writes to other systems, which must refuse an older one. */
  private constructor(nodes: Nodes, readonly key: Bytes, readonly token: Version, lease: Lease) {
    this.#nodes = nodes;
    this.#lease = lease;
    onAbort(lease.signal, () => { this.#loss.abort(lease.signal.reason); });
    void this.#followKey();
    void this.#followLease();
  }

  /** @internal */
  static async acquire(nodes: Nodes, key: Bytes, options: LockOptions): Promise<Lock> {
    const path = waitPath(key);
    const { fields } = op.put(key, options.value ?? "", { condition: ifMissing() });
    const lease = await Lease.grant(nodes, options.ttlMs ?? DEFAULT_TTL_MS, key, { signal: options.signal });
    try {
      return await withAnySignal([options.signal, lease.signal], async (signal) => {
        const token = await waitForKey(nodes, path, { ...fields, lease: lease.id }, { ...options, signal });
        // After a stall the lease may have ended since the put. The next renewal tells.
        const waited = new Stopwatch();
        while (!lease.alive()) {
          signal.throwIfAborted();
          if (waited.elapsedMs > nodes.timeoutMs) throw new LeaseEnded("the lock's lease could not be renewed");
          await sleep(POLL_MS, signal);
        }
        return new Lock(nodes, fields.key ?? key, token, lease);
      });
    } catch (error) {
      // The put may have succeeded, or still do so (rule K2). If this fails too, the lease expires.
      await lease.revoke().catch(() => undefined);
      throw error;
    }
  }

  /** Aborted the first time that held() turns false. Pass it to the work that the lock guards. */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Whether the lease is alive and the key unchanged. A process can be paused right after this, so fence each write too. */
  held(): boolean {
    return !this.#hasChanged && this.#lease.alive();
  }

  /** Fails an atomic batch or a transaction unless this lock is still held (rule K1). */
  check(): Operation<undefined> {
    return op.check(this.key, ifVersion(this.token));
  }

  /** Returns false if the lock was lost before. If it throws, the lock is freed when its lease expires. */
  async release(options: CallOptions = {}): Promise<boolean> {
    checkedOptions("call", options);
    return (this.#released ??= this.#release(options));
  }

  async #release(options: CallOptions): Promise<boolean> {
    this.#lease.stop();
    try {
      return await executeOne(this.#nodes, op.delete(this.key, { condition: ifVersion(this.token) }), { ...options, idempotencyKey: randomKey() });
    } catch (error) {
      if (error instanceof ConditionFailed) return false;
      throw error;
    } finally {
      await this.#lease.revoke(options).catch(() => undefined);
    }
  }

  async #followKey(): Promise<void> {
    const { signal } = this.#lease;
    while (!signal.aborted && !this.#hasChanged) {
      try {
        await wait(this.#nodes, this.key, this.token, { signal });
        this.#hasChanged = true;
        this.#loss.abort(new ConditionFailed("the lock's key has changed"));
      } catch {
        await sleep(10 * POLL_MS, signal);
      }
    }
  }

  async #followLease(): Promise<void> {
    while (this.held()) await sleep(this.#lease.trustedMs, this.signal);
    this.#loss.abort(new LeaseEnded("the lock's lease was not renewed in time"));
  }
}
