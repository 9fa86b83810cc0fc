// The entry point `distrikv/express-session`. No other file imports express-session, so other users need not install it.
import { type Session, type SessionData, Store } from "express-session";
import type { Client } from "./client.js";
import type { Entry } from "./entry.js";
import { type DistriKVError, namedError } from "./errors.js";
import { JSON_TYPE, parsedJson } from "./json.js";
import { ifExists } from "./operations.js";
import { checkedOptions } from "./options.js";
import { checkedMs } from "./time.js";

export interface SessionStoreOptions {
  /** Precedes each session's id. clear() deletes every key that begins with it. Default: "express-session/". */
  prefix?: string | undefined;
  /** How long an unused session lasts if its cookie has no expiry. Default: one day. */
  ttlMs?: number | undefined;
  /** A request that does not change its session leaves the expiry alone, as Express does with the cookie unless `rolling` is set. */
  disableTouch?: boolean | undefined;
}

type Callback<T = void> = (error: unknown, result?: T) => void;

/** The types of express-session deprecate `expires` for applications, but a store needs it. */
interface Expiring {
  cookie?: { expires?: Date | null | undefined };
}

const DEFAULT_PREFIX = "express-session/";
const DEFAULT_TTL_MS = 86_400_000;
/** Nodes take a longer TTL for a timestamp, but a cookie that should last for ever may ask for one. */
const LONGEST_TTL_MS = 50 * 365 * 86_400_000;

/** Without a callback an error is dropped, because an unhandled rejection would end the application. */
function report<T>(callback: Callback<T> | undefined, work: () => Promise<T>): void {
  work().then((result) => callback?.(null, result), (error: unknown) => callback?.(error));
}

/** A touch changes only the key's TTL. With the expiry that is stored in the cookie, a later save would end the session too early. */
function sessionOf({ value, ttlMs }: Entry, prefix: string): SessionData {
  let session: SessionData;
  try {
    session = parsedJson(value) as SessionData;
  } catch (error) {
    throw namedError(error as DistriKVError, "get", prefix);
  }
  const { cookie } = session as Expiring;
  if (cookie?.expires && ttlMs !== undefined) cookie.expires = new Date(Date.now() + ttlMs);
  return session;
}

/** Use it as `session({ store: new SessionStore(client), ... })`. Each session is a JSON value that expires with its cookie. */
export class SessionStore extends Store {
  readonly #client: Client;
  readonly #prefix: string;
  readonly #ttlMs: number;
  readonly #disableTouch: boolean;
  /** The id under which each session object was loaded or saved. Saving it there again must not undo a logout. */
  readonly #storedAs = new WeakMap<SessionData, string>();

  constructor(client: Client, options: SessionStoreOptions = {}) {
    super();
    if (!(client as Partial<Client> | undefined)?.getEntry) throw new TypeError("the first argument of SessionStore must be a Client");
    const { prefix = DEFAULT_PREFIX, ttlMs = DEFAULT_TTL_MS, disableTouch = false } = checkedOptions("sessionStore", options);
    if (typeof prefix !== "string" || prefix === "") throw new TypeError('the prefix must be a string that is not empty, such as "sessions/"');
    (client as Partial<Client>).hideKeys?.(prefix); // a session's id is a secret. A test's own client may lack the method
    this.#client = client;
    this.#prefix = prefix;
    this.#ttlMs = checkedMs("ttlMs", ttlMs, 1);
    this.#disableTouch = disableTouch;
  }

  get(id: string, callback: Callback<SessionData | null>): void {
    report(callback, async () => {
      const entry = await this.#client.getEntry(this.#prefix + id);
      return entry ? this.#remember(id, sessionOf(entry, this.#prefix)) : null;
    });
  }

  /** @internal express-session copies the result of get() into the object that it later saves. */
  override createSession(request: Parameters<Store["createSession"]>[0], loaded: SessionData): Session & SessionData {
    const session = super.createSession(request, loaded);
    const id = this.#storedAs.get(loaded);
    return id === undefined ? session : this.#remember(id, session);
  }

  /** A session that has expired or was destroyed since it was loaded stays missing. That is no error: the save could have come first. */
  set(id: string, session: SessionData, callback?: Callback): void {
    report(callback, async () => {
      const options = { contentType: JSON_TYPE, condition: this.#storedAs.get(session) === id ? ifExists() : undefined };
      try {
        await this.#write(id, session, (key, ttlMs) => this.#client.put(key, JSON.stringify(session), { ...options, ttlMs }));
      } catch (error) {
        if ((error as Partial<DistriKVError>).code !== "condition_failed") throw error; // the client may be of the package's other build
      }
      if ((session as { id?: unknown }).id === id) this.#remember(id, session); // a request may save its new session twice
    });
  }

  /** Changes only the expiry. A session that has expired or was destroyed stays missing. */
  override touch(id: string, session: SessionData, callback?: Callback): void {
    report(callback, async () => {
      if (!this.#disableTouch) await this.#write(id, session, (key, ttlMs) => this.#client.touch(key, { ttlMs }));
    });
  }

  destroy(id: string, callback?: Callback): void {
    report(callback, async () => { await this.#client.delete(this.#prefix + id); });
  }

  /** Every session, each with its `id`. */
  override all(callback: Callback<(SessionData & { id: string })[]>): void {
    report(callback, async () => {
      const sessions = [];
      for await (const entry of this.#client.scan(this.#prefix)) {
        const id = entry.key.slice(this.#prefix.length);
        sessions.push(this.#remember(id, { ...sessionOf(entry, this.#prefix), id }));
      }
      return sessions;
    });
  }

  override length(callback: Callback<number>): void {
    report(callback, () => this.#client.count(this.#prefix));
  }

  override clear(callback?: Callback): void {
    report(callback, async () => { await this.#client.deleteAll(this.#prefix); });
  }

  #remember<T extends SessionData>(id: string, session: T): T {
    this.#storedAs.set(session, id);
    return session;
  }

  /** Calls `keep` with the time that the session has left, or deletes it if there is none. */
  async #write(id: string, { cookie }: Expiring, keep: (key: string, ttlMs: number) => Promise<unknown>): Promise<void> {
    const ttlMs = cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : this.#ttlMs;
    await (ttlMs <= 0 ? this.#client.delete(this.#prefix + id) : keep(this.#prefix + id, Math.min(ttlMs, LONGEST_TTL_MS)));
  }
}
