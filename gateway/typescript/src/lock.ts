// A lock: a key that is attached to a lease of its own. Its first version is the fencing token.
import { batchOf, batchRequest, callOne, executeOne, failureOf, putRequest, resultsOf } from "./batch.js";
import type { Bytes } from "./bytes.js";
import { Call, type CallOptions } from "./call.js";
import type { Entry } from "./entry.js";
import {
  ConditionFailed, DistriKVError, Forbidden, InternalError, LeaseEnded, LockLost, LockTimeout, Unavailable, UnknownOutcome,
} from "./errors.js";
import { Lease } from "./lease.js";
import type { Nodes } from "./nodes.js";
import { type Fields, ifMissing, ifVersion, op, type Operation, type PutResult, type ResultJson } from "./operations.js";
import { checkedOptions } from "./options.js";
import { KEY_POLL_MS, survivesPath } from "./path_check.js";
import { randomKey } from "./random.js";
import { Refusals } from "./refusals.js";
import { checkedMs, onAbort, sleep, Stopwatch, unlessAborted, withAnySignal } from "./time.js";
import { compareVersions, fromEtag, type Session, type Version } from "./versions.js";
import { LONGEST_WAIT_MS, slices, stretched, wait, type WaitOptions, waitPath } from "./wait.js";

export interface LockOptions extends WaitOptions {
  /** What others read at the key, such as the leader's name. */
  value?: Bytes | undefined;
  /** Of the lock's lease. Default: 15,000. */
  ttlMs?: number | undefined;
}

const DEFAULT_TTL_MS = 15_000;
/** Nodes take a wait of up to an hour, including the time already waited. */
const LONGEST_WAITED_MS = 3_600_000 - LONGEST_WAIT_MS;
/** Of one put. A proxy may give up after ten seconds, and then takes the node for dead. */
const PUT_WAIT_MS = 8000;
const POLL_MS = 100;
const READ_INTERVAL_MS = 2000;
/** An aborted lock() waits this long for its revocation, in case the process exits next. The rest runs in the background. */
const REVOCATION_GRACE_MS = 100;

const keyChanged = (): ConditionFailed => new ConditionFailed("the lock's key has changed");
/** No caller sees it. Without a reason, each abort would create an exception with a stack trace. */
const PUT_ENDED = new Error("the put has ended");

/** Returns the version. Whatever the client's ack mode is, a failover must not undo the put. */
async function committedPut(call: Call, nodes: Nodes, path: string | undefined, put: Operation<PutResult>, session?: Session): Promise<Version> {
  if (path !== undefined) {
    const request = putRequest(nodes, path, put.fields, randomKey());
    return call.run({ ...request, query: { ...request.query, ack: "committed" } }, (reply) => fromEtag(reply.expect(200, 201).header("ETag")));
  }
  const batch = batchOf(nodes, [put], false, { idempotencyKey: randomKey(), session });
  return call.run(batchRequest(nodes, { ...batch, ack: "committed" }), (reply) => {
    const [result] = resultsOf(reply, [put]) as [ResultJson];
    const failure = failureOf(result);
    if (failure) throw failure;
    return put.read(result).version;
  });
}

/** Undefined if the key must travel in a batch. */
async function pathOf(nodes: Nodes, key: Bytes, options: CallOptions): Promise<string | undefined> {
  const path = waitPath(key);
  return (await survivesPath(nodes, key, options)) ? path : undefined;
}

/**
 * Reads the key beside a waiting put, because no probe finds a frozen node behind a load balancer. Returns the version if the put has
 * succeeded. Throws ConditionFailed if the key is free within `waitMs`, so that the put is sent again.
 */
async function observePut(nodes: Nodes, { key = "", lease }: Fields, waitMs: number, signal: AbortSignal): Promise<Version> {
  const options = { signal, isUrgent: true, timeoutMs: Math.min(nodes.timeoutMs, PUT_WAIT_MS) };
  for (const sent = new Stopwatch(); ;) {
    await sleep(stretched(nodes, READ_INTERVAL_MS), signal);
    signal.throwIfAborted();
    const entry = await executeOne(nodes, op.get(key), options).catch(() => null);
    if (entry === undefined && sent.elapsedMs < waitMs) throw new ConditionFailed("the key is free");
    if (entry && entry.lease === lease) return entry.version;
  }
}

/**
 * Returns the version of the put. Each request is idempotent (rule K2), and with a `path` it keeps the position in the queue (K3).
 * The requests are longer than those of a wait, because a waiter loses that position if its event loop is blocked between two.
 */
async function waitForKey(nodes: Nodes, path: string | undefined, put: Operation<PutResult>, options: WaitOptions): Promise<Version> {
  let version: Version | undefined;
  let started: Stopwatch | undefined;
  for (const ms of slices(nodes, options, PUT_WAIT_MS)) {
    const waitedMs = Math.min(Math.floor(started?.elapsedMs ?? 0), LONGEST_WAITED_MS);
    started ??= new Stopwatch();
    try {
      return await withAnySignal([options.signal], (signal, stop) => {
        // Harmless, because the caller revokes the lease after any failure.
        const call = new Call(nodes, "harmless", { signal, trace: options.trace, isUrgent: !path }, path ? { ms, waitedMs } : undefined);
        return Promise.race([committedPut(call, nodes, path, put), ...(path ? [observePut(nodes, put.fields, ms, signal)] : [])])
          .finally(() => { stop(PUT_ENDED); });
      });
    } catch (error) {
      if (!(error instanceof ConditionFailed)) throw error;
      version = error.version;
    }
    if (!path) await sleep(Math.min(ms, KEY_POLL_MS), options.signal);
  }
  throw Object.assign(new LockTimeout("the lock is still held at the timeout"), { version });
}

export class Lock {
  readonly #nodes: Nodes;
  readonly #lease: Lease;
  readonly #loss = new AbortController();
  /** Aborts the wait for a change of the key. */
  readonly #following = new AbortController();
  /** The release answers that wait, whereas an abort would cost its connection. */
  #keepsWaitOpen = false;
  #version: Version;
  /** Those that are running, or have an unknown outcome. A read can see them before their answer. */
  #openUpdates = 0;
  #released: Promise<boolean> | undefined;
  /** To the application. */
  #isLossReported = false;

  /** `token` grows with each holder, and update() leaves it alone. Send it with writes to other systems, which must refuse an older one. */
  private constructor(nodes: Nodes, readonly key: Bytes, readonly token: Version, lease: Lease,
    private readonly hasOwnConnections: boolean) {
    this.#nodes = nodes;
    this.#lease = lease;
    this.#version = token;
    lease.onRefusal = (refusal) => { this.#lose(refusal); };
    onAbort(lease.aliveSignal, () => { this.#lose(lease.signal.reason as DistriKVError | undefined); });
    void this.#followKey();
  }

  /**
   * @internal After an outage, or if its lease ends as after a pause, a waiter queues again with a new lease.
   * Without `hasOwnConnections` their number may be limited, so that an open wait could block the release.
   */
  static async acquire(nodes: Nodes, key: Bytes, options: LockOptions, hasOwnConnections: boolean): Promise<Lock> {
    const timeoutMs = checkedMs("timeoutMs", options.timeoutMs ?? Infinity, 0);
    const started = new Stopwatch();
    const leftMs = (): number => Math.max(0, timeoutMs - started.elapsedMs);
    for (;;) {
      try {
        return await Lock.#try(nodes, key, options, leftMs, hasOwnConnections);
      } catch (error) {
        options.signal?.throwIfAborted();
        if (!(error instanceof Unavailable || error instanceof LeaseEnded)) throw error;
        if (leftMs() === 0) throw error instanceof LeaseEnded ? new LockTimeout("timed out waiting for the lock", { cause: error }) : error;
        if (!nodes.waitsOn(error)) throw error;
      }
      await sleep(POLL_MS, options.signal);
    }
  }

  static async #try(nodes: Nodes, key: Bytes, options: LockOptions, leftMs: () => number, hasOwnConnections: boolean): Promise<Lock> {
    const put = op.put(key, options.value ?? "", { condition: ifMissing() });
    const { fields } = put;
    const { trace } = options;
    const path = await pathOf(nodes, key, { signal: options.signal, trace });
    const lease = await Lease.grant(nodes, options.ttlMs ?? DEFAULT_TTL_MS, key, { signal: options.signal, trace, isUrgent: true });
    try {
      return await withAnySignal([options.signal, lease.signal], async (signal) => {
        const token = await waitForKey(nodes, path, { ...put, fields: { ...fields, lease: lease.id } }, { timeoutMs: leftMs(), signal, trace });
        // After a stall the lease may have ended since the put. The next renewal tells.
        const waited = new Stopwatch();
        while (!lease.alive()) {
          signal.throwIfAborted();
          if (waited.elapsedMs > nodes.timeoutMs) throw new Unavailable("the lock's lease could not be renewed in time");
          await sleep(POLL_MS, signal);
        }
        return new Lock(nodes, fields.key ?? key, token, lease, hasOwnConnections);
      });
    } catch (error) {
      // The put may have succeeded, or still do so (rule K2). If this fails too, the lease expires.
      const revoked = lease.end({}).catch(() => undefined);
      await unlessAborted(revoked, options.signal).catch(() => Promise.race([revoked, sleep(REVOCATION_GRACE_MS, undefined)]));
      throw error;
    }
  }

  /** @internal See Client.withLock(). */
  async runAndRelease<T>(body: (lock: Lock) => T | Promise<T>): Promise<T> {
    let result: T;
    let loss: unknown;
    try {
      result = await body(this);
    } finally {
      loss = await this.#leave();
    }
    if (!loss) return result;
    const lost = new LockLost("the lock was lost before the function returned", { cause: loss });
    throw this.#nodes.observer.named(lost, { name: "lock", key: this.key });
  }

  /**
   * For `await using`: releases the lock, and throws LockLost, as Client.withLock() does. It cannot know whether the block has thrown,
   * so JavaScript may join both errors in a SuppressedError.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    const loss = await this.#leave();
    if (loss) throw new LockLost("the lock was lost before its block ended", { cause: loss });
  }

  /** @internal Unlike reading `signal`, this does not count as the application's knowledge of a loss. */
  onLoss(react: () => void): void {
    onAbort(this.#loss.signal, react);
  }

  /** Returns a loss that the application does not know. If the release finds the key unchanged, a late renewal has done no harm. */
  async #leave(): Promise<unknown> {
    const isReported = this.#isLossReported || this.#released !== undefined;
    const loss: unknown = this.held() ? undefined : this.signal.reason;
    const hasUpdates = this.#openUpdates > 0;
    const wasOwn = await this.release().catch(() => !loss);
    if (isReported || wasOwn) return undefined;
    // The release also fails after an update of this holder, or an expiry after the body.
    return loss ?? (hasUpdates || this.#lease.renewedForMs <= 0 ? undefined : keyChanged());
  }

  /** Aborted with the cause when held() turns false. Pass it to the work that the lock guards. */
  get signal(): AbortSignal {
    this.#isLossReported ||= this.#loss.signal.aborted;
    return this.#loss.signal;
  }

  /** The key's version: `token`, until update() changes it. */
  get version(): Version {
    return this.#version;
  }

  /**
   * False for good once the key has changed, a node has refused the holder, or no renewal has succeeded for 60% of the TTL.
   * A process can be paused right after this, so fence each write too. Release a lost lock: it may still keep others waiting.
   */
  held(): boolean {
    if (!this.signal.aborted && !this.#lease.alive()) this.#lose();
    return !this.signal.aborted;
  }

  /**
   * Fails an atomic batch or a transaction unless the key is still this holder's (rule K1).
   * An update() makes the checks from before it fail.
   */
  check(): Operation<undefined> {
    return op.check(this.key, ifVersion(this.#version));
  }

  /** Replaces the key's value, and keeps the lock and its token. If the lock is lost, it throws the signal's reason. */
  async update(value: Bytes, options: CallOptions = {}): Promise<void> {
    checkedOptions("call", options);
    while (this.held()) {
      try {
        await this.#nodes.observer.run({ name: "put", key: this.key }, options, (traced) => this.#put(value, traced));
        return;
      } catch (error) {
        if (error === options.signal?.reason) throw error; // it may be the loss of another lock
        if (error instanceof LeaseEnded || error instanceof Forbidden) {
          this.#lose(error);
          this.#isLossReported = true;
        }
        if (!(error instanceof ConditionFailed)) throw error;
      }
      // Another update may have come first.
      const known = this.#version;
      this.#onRead(await callOne(this.#nodes, op.get(this.key), options), known);
    }
    throw this.signal.reason;
  }

  async #put(value: Bytes, options: CallOptions): Promise<void> {
    const put = op.put(this.key, value, { condition: ifVersion(this.#version), lease: this.#lease });
    this.#openUpdates++;
    try {
      const path = await pathOf(this.#nodes, this.key, options);
      this.#advance(await committedPut(new Call(this.#nodes, "idempotent", options), this.#nodes, path, put, options.session));
      this.#openUpdates--;
    } catch (error) {
      const isInDoubt = !(error instanceof DistriKVError) || error instanceof UnknownOutcome || error instanceof InternalError;
      if (!isInDoubt && !options.signal?.aborted) this.#openUpdates--;
      throw error;
    }
  }

  /** Returns whether the key was still this holder's. If it throws, the lock is freed when its lease expires. */
  async release(options: CallOptions = {}): Promise<boolean> {
    checkedOptions("call", options);
    if (this.#released) return unlessAborted(this.#released, options.signal);
    return (this.#released = this.#nodes.observer.run({ name: "unlock", key: this.key }, options, (traced) => this.#release(traced)));
  }

  async #release(options: CallOptions): Promise<boolean> {
    this.#keepsWaitOpen = this.hasOwnConnections;
    this.#lease.stop();
    try {
      const removal = op.delete(this.key, { condition: ifVersion(this.#version) });
      return await executeOne(this.#nodes, removal, { ...options, idempotencyKey: randomKey(), isUrgent: true });
    } catch (error) {
      if (error instanceof ConditionFailed) return false;
      throw error;
    } finally {
      await this.#lease.end(options).catch(() => undefined);
      this.#following.abort(this.#loss.signal.reason);
    }
  }

  #lose(cause: DistriKVError = new LeaseEnded("the lock's lease was not renewed in time")): void {
    this.#loss.abort(cause);
    if (!this.#keepsWaitOpen) this.#following.abort(cause);
  }

  #advance(version: Version): void {
    if (compareVersions(version, this.#version) > 0) this.#version = version;
  }

  /** Loses the lock unless the key still has the version `known`, or was changed by update(). */
  #onRead(entry: Entry | undefined, known: Version): void {
    if (entry?.version === known) return;
    const mayBeOwn = entry?.lease === this.#lease.id && compareVersions(entry.version, known) > 0;
    if (mayBeOwn && (this.#openUpdates > 0 || compareVersions(entry.version, this.#version) <= 0)) this.#advance(entry.version);
    else this.#lose(keyChanged());
  }

  async #followKey(): Promise<void> {
    const { signal } = this.#following;
    const isLost = (): boolean => this.#loss.signal.aborted;
    let refusals = new Refusals();
    await sleep(POLL_MS, signal); // most locks are released sooner, and so save a request
    while (!isLost()) {
      const known = this.#version;
      try {
        const entry = await wait(this.#nodes, this.key, known, { signal, timeoutMs: LONGEST_WAIT_MS });
        if (!isLost()) this.#onRead(entry, known);
        refusals = new Refusals();
      } catch (error) {
        if (refusals.isDefinite(error)) this.#lose(error);
        await sleep(10 * POLL_MS, signal);
      }
    }
  }
}
