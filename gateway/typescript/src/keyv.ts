// A storage adapter for Keyv 5. It matches Keyv's interface by shape, so the package does not depend on Keyv.
import type { Client } from "./client.js";

/** Use it as `new Keyv({ store: new KeyvStore(client) })`. Keyv's keys are stored as "NAMESPACE:KEY". */
export class KeyvStore {
  /** Keyv requires these. */
  readonly opts = { dialect: "distrikv", url: "" };
  #namespace: string | undefined;
  #keyvs = 0;
  /** Of earlier Keyvs that share this store. */
  readonly #otherPrefixes: string[] = [];

  constructor(private readonly client: Client) {}

  get namespace(): string | undefined {
    return this.#namespace;
  }

  /** Each Keyv sets it, so a shared store has the last one's. */
  set namespace(namespace: string | undefined) {
    if (this.#keyvs > 1 && namespace !== this.#namespace) this.#otherPrefixes.push(this.#prefix);
    this.#namespace = namespace;
  }

  /** Each Keyv calls this once, before it sets the namespace. Errors are thrown, so there are no events. */
  on(): this {
    this.#keyvs++;
    return this;
  }

  // Keyv's types call the serialized text a Value.
  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.client.get(this.#stored(key))) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return (await this.client.getMany(keys.map((key) => this.#stored(key)))).map((entry) => entry?.value as Value | undefined);
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    await this.client.put(this.#stored(key), value, { ttlMs: ttlMs ? Math.max(1, ttlMs) : undefined });
  }

  delete(key: string): Promise<boolean> {
    return this.client.delete(this.#stored(key));
  }

  /** Deletes only the keys of the namespace. A shared store cannot tell which Keyv calls. */
  async clear(): Promise<void> {
    if (this.#otherPrefixes.length > 0) throw new TypeError("Keyvs with different namespaces share this KeyvStore; give each its own");
    await this.client.deleteAll(this.#prefix);
  }

  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    for await (const { key, value } of this.client.scan(this.#prefix)) yield [key, value as Awaited<Value>];
  }

  /** Never empty, so that clear() cannot delete another application's keys. */
  get #prefix(): string {
    return `${this.namespace ?? "keyv"}:`;
  }

  /** Keyv has added the prefix, unless `useKeyPrefix` is off or there is no namespace. */
  #stored(key: string): string {
    return [this.#prefix, ...this.#otherPrefixes].some((prefix) => key.startsWith(prefix)) ? key : this.#prefix + key;
  }
}
