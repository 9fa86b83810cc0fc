// A lease that renews itself in the background.
/// <reference lib="esnext.disposable" preserve="true" />
import type { Bytes } from "./bytes.js";
import { Call, type CallOptions } from "./call.js";
import { type DistriKVError, LeaseEnded } from "./errors.js";
import type { Nodes } from "./nodes.js";
import { checkedOptions } from "./options.js";
import { Refusals } from "./refusals.js";
import { slotOf } from "./slots.js";
import { checkedMs, durationText, onAbort, sleep, type Stopwatch } from "./time.js";

/** Shares of the TTL. The margin of the second covers clocks that differ in speed (rule L3). */
const RENEW_AFTER = 0.2;
const TRUST_FOR = 0.6;
/** After a renewal that failed at once, such as a refused one. */
export const RETRY_MS = 200;

/** Keeps its keys until it is revoked, or until no renewal has arrived for its TTL. It keeps a Node process running. */
export class Lease {
  /** @internal Called when a renewal is refused. */
  onRefusal: ((refusal: DistriKVError) => void) | undefined;
  readonly #nodes: Nodes;
  readonly #end = new AbortController();
  #trust: AbortController | undefined;
  /** Since the last confirmed renewal was sent. */
  #renewed: Stopwatch;

  private constructor(nodes: Nodes, readonly id: string, readonly ttlMs: number, granted: Stopwatch) {
    this.#nodes = nodes;
    this.#renewed = granted;
    onAbort(this.signal, () => { this.#endTrust(); });
    void this.#keepRenewing();
  }

  /** @internal The lease lives in the slot of `key`, if there is one. */
  static async grant(nodes: Nodes, ttlMs: number, key: Bytes | undefined, options: CallOptions): Promise<Lease> {
    const query = { ttl: durationText(checkedMs("ttlMs", ttlMs, 1)), key };
    const request = { method: "POST", path: "/v1/leases", query, homeSlot: key?.length ? slotOf(key) : undefined } as const;
    const reply = await new Call(nodes, "harmless", options).run(request, (one) => one.expect(201));
    return new Lease(nodes, reply.text, ttlMs, reply.attempt.sent);
  }

  /** Aborted with LeaseEnded once the lease is revoked, or a node reports its end. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Aborted with LeaseEnded once alive() turns false, also if no node can be reached. If a renewal succeeds later, this is a new signal. */
  get aliveSignal(): AbortSignal {
    if (!this.#trust || (this.#trust.signal.aborted && this.alive())) void this.#followTrust((this.#trust = new AbortController()));
    return this.#trust.signal;
  }

  /** Whether the lease is certain to exist. It turns false before the lease can expire, and true again after a renewal. */
  alive(): boolean {
    return this.#trustedMs > 0;
  }

  /** How long alive() stays true without another renewal. */
  get #trustedMs(): number {
    return this.signal.aborted ? 0 : this.renewedForMs;
  }

  /** @internal The same, but it goes on after stop(). */
  get renewedForMs(): number {
    return TRUST_FOR * this.ttlMs - this.#renewed.elapsedMs;
  }

  /** Ends the lease, and so deletes its keys. The renewals stop even if this throws. */
  async revoke(options: CallOptions = {}): Promise<void> {
    await this.#nodes.observer.run({ name: "lease" }, checkedOptions("call", options), (traced) => this.end(traced));
  }

  /** @internal As revoke(), within another call. */
  async end(options: CallOptions): Promise<void> {
    this.stop();
    const call = new Call(this.#nodes, "harmless", { ...options, isUrgent: true });
    await call.run({ method: "DELETE", path: this.#path, homeSlot: parseInt(this.id) }, (reply) => reply.expect(204, 410));
  }

  /** For `await using`: revokes the lease. A failure is ignored, because the lease then expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.signal.aborted) await this.revoke().catch(() => undefined);
  }

  /** @internal Stops the renewals. */
  stop(): void {
    if (!this.signal.aborted) this.#end.abort(new LeaseEnded("the lease was revoked"));
  }

  get #path(): string {
    return `/v1/leases/${this.id}`;
  }

  #endTrust(): void {
    this.#trust?.abort(this.signal.reason ?? new LeaseEnded("the lease was not renewed in time"));
  }

  async #followTrust({ signal }: AbortController): Promise<void> {
    while (!signal.aborted && this.alive()) await sleep(this.#trustedMs, signal);
    if (!signal.aborted) this.#endTrust();
  }

  async #keepRenewing(): Promise<void> {
    const { signal } = this;
    // An attempt gets a quarter of this, so a silent node leaves time to renew at another.
    const timeoutMs = Math.min(this.#nodes.timeoutMs, (TRUST_FOR - RENEW_AFTER) * this.ttlMs);
    const refusals = new Refusals();
    for (;;) {
      await sleep(Math.max(RETRY_MS, RENEW_AFTER * this.ttlMs - this.#renewed.elapsedMs), signal);
      if (signal.aborted) return;
      let failure: unknown;
      try {
        const sent = await this.#nodes.observer.run({ name: "lease" }, { signal, timeoutMs, isUrgent: true }, (traced) =>
          new Call(this.#nodes, "harmless", traced).run({ method: "POST", path: this.#path }, (reply) => reply.expect(204).attempt.sent));
        if (!this.alive()) this.#endTrust();
        this.#renewed = sent;
      } catch (error) {
        failure = error;
      }
      if (failure instanceof LeaseEnded) this.#end.abort(failure); // any other failure shows in alive()
      if (refusals.isDefinite(failure)) this.onRefusal?.(failure);
    }
  }
}
