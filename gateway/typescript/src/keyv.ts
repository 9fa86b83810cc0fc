// A storage adapter for Keyv 5 and 6. It matches Keyv's interface by shape, so the package does not depend on Keyv.
import type { Client } from "./client.js";

interface KeyvEntry {
  key: string;
  value: string;
  expires?: number;
}

/** Use it as `new Keyv({ store: new KeyvStore(client) })`. Keyv's keys are stored as "NAMESPACE:KEY". */
export class KeyvStore {
  /** Keyv 5 requires these. */
  readonly opts = { dialect: "distrikv", url: "" };
  #namespace: string | undefined;
  #keyvs = 0;
  /** Keyv 6 passes keys without their namespace, and a time of expiry in place of a TTL. */
  #isForKeyv6 = false;
  /** Of earlier Keyvs that share this store. */
  readonly #otherPrefixes: string[] = [];

  constructor(private readonly client: Client) {}

  /**
   * @internal Only Keyv 6 reads `expires`, before it calls on(). Nothing else tells the versions apart: code that wraps the store's
   * methods also reads this property. Without it, Keyv 6 would hide the namespace from the store, and its clear() would delete nothing.
   */
  get capabilities(): object {
    const get = (): boolean => {
      if (this.#keyvs === 0) this.#adaptToKeyv6();
      return this.#isForKeyv6;
    };
    return Object.defineProperty({}, "expires", { get });
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }

  /** Each Keyv sets it, so a shared store has the last one's. */
  set namespace(namespace: string | undefined) {
    if (this.#keyvs > 1 && namespace !== this.#namespace) this.#otherPrefixes.push(this.#prefix);
    this.#namespace = namespace;
  }

  /**
   * Each Keyv calls this once, before it sets the namespace. Errors are thrown, so there are no events.
   * Throws TypeError if a Keyv 6 has the store already, because their keys would mix.
   */
  on(): this {
    this.#keyvs++; // first, because Keyv 6 calls off() after a throw
    if (this.#isForKeyv6 && this.#keyvs > 1) throw new TypeError("a Keyv uses this KeyvStore already; give each its own");
    return this;
  }

  /** @internal Keyv 6 calls this when it gives the store up. */
  off(): this {
    this.#keyvs--;
    return this;
  }

  // Keyv's types call the serialized text a Value.
  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.client.get(this.#stored(key))) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return (await this.client.getMany(keys.map((key) => this.#stored(key)))).map((entry) => entry?.value as Value | undefined);
  }

  /** `expiryMs` is a TTL from Keyv 5, and a Unix time from Keyv 6. */
  async set(key: string, value: string, expiryMs?: number): Promise<boolean> {
    const ttlMs = expiryMs ? Math.max(1, this.#isForKeyv6 ? expiryMs - Date.now() : expiryMs) : undefined;
    await this.client.put(this.#stored(key), value, { ttlMs });
    return true;
  }

  delete(key: string): Promise<boolean> {
    return this.client.delete(this.#stored(key));
  }

  /** Deletes only the keys of the namespace. A shared store cannot tell which Keyv calls. */
  async clear(): Promise<void> {
    if (this.#otherPrefixes.length > 0) throw new TypeError("Keyvs with different namespaces share this KeyvStore; give each its own");
    await this.client.deleteAll(this.#prefix, { withQueues: true }); // an entry's key may look like a queue's
  }

  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix;
    for await (const { key, value } of this.client.scan(prefix)) yield [this.#isForKeyv6 ? key.slice(prefix.length) : key, value as Awaited<Value>];
  }

  /** Keyv 6 requires four more methods. Keyv 5 must not find them: it expects other results, and would not catch the errors of has(). */
  #adaptToKeyv6(): void {
    this.#isForKeyv6 = true;
    const methods = this as Record<string, unknown>;
    methods.has ??= async (key: string) => (await this.get(key)) !== undefined;
    methods.hasMany ??= async (keys: string[]) => (await this.getMany(keys)).map((value) => value !== undefined);
    methods.deleteMany ??= (keys: string[]) => Promise.all(keys.map((key) => this.delete(key)));
    methods.setMany ??= async (entries: KeyvEntry[]) => {
      // Concurrent puts have no order, so only the last entry of a key is sent.
      const last = new Map(entries.map((entry) => [entry.key, entry]));
      await Promise.all([...last.values()].map(({ key, value, expires }) => this.set(key, value, expires)));
      return entries.map(() => true);
    };
  }

  /** Never empty, so that clear() cannot delete another application's keys. */
  get #prefix(): string {
    return `${this.namespace ?? "keyv"}:`;
  }

  /** Keyv 5 has added the prefix, unless `useKeyPrefix` is off or there is no namespace. */
  #stored(key: string): string {
    if (this.#isForKeyv6) return this.#prefix + key;
    return [this.#prefix, ...this.#otherPrefixes].some((prefix) => key.startsWith(prefix)) ? key : this.#prefix + key;
  }
}
