// A credentials file, in the format of topology/access/README.md. No message quotes a secret.
import { X509Certificate } from "node:crypto";
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { resolve, sep } from "node:path";
import { getSystemErrorMessage } from "node:util";
import { type DistriKVError, Unauthenticated } from "../errors.js";
import { type Login, mayGetToken } from "../login.js";
import type { Refusals } from "../refusals.js";

const MOST_FILE_BYTES = 1 << 20;
const MOST_SERVER_KEYS = 4;
/** Less than the shortest token, whose first characters may happen to name a folder. */
const MOST_SHOWN_MISSING = 24;
const EXPECTED = "expected a credentials file in JSON and UTF-8, such as admin.json";
const FIELD_TYPES = new Map([["token", "string"], ["ca", "string"], ["server_keys", "array"], ["allow_open", "boolean"]]);

interface Contents {
  token: string;
  ca: string;
  allowsOpen: boolean;
}

/** At most one byte beyond the limit, because a device may have no end. */
function readStart(path: string): Buffer {
  const [file, data] = [openSync(path, "r"), Buffer.allocUnsafe(MOST_FILE_BYTES + 1)];
  try {
    let size = 0;
    for (let count = -1; count !== 0 && size < data.length; size += count) count = readSync(file, data, size, data.length - size, null);
    return data.subarray(0, size);
  } finally {
    closeSync(file);
  }
}

const isCurveKey = (key: unknown): boolean => typeof key === "string" && /^[\dA-Za-z.\-:+=^!/*?&<>()[\]{}@%$#]{40}$/.test(key);

function hasCertificate(pem: string): boolean {
  try {
    return Boolean(new X509Certificate(pem));
  } catch {
    return false;
  }
}

function contentsOf(fields: unknown): Contents | string {
  if (typeof fields !== "object" || fields === null || Array.isArray(fields)) return EXPECTED;
  for (const [name, value] of Object.entries(fields)) {
    if (!FIELD_TYPES.has(name)) return "the only fields are token, ca, server_keys and allow_open";
    if ((Array.isArray(value) ? "array" : typeof value) !== FIELD_TYPES.get(name)) return `the field "${name}" has an invalid value`;
  }
  const { token = "", ca = "", server_keys: keys = [], allow_open: allowsOpen = false } =
    fields as { token?: string; ca?: string; server_keys?: unknown[]; allow_open?: boolean };
  if (!/^[\w.~+/=-]{32,256}$/.test(token)) return "a token must have 32 to 256 characters: letters, digits and -._~+/=";
  if (keys.length === 0 || keys.length > MOST_SERVER_KEYS || !keys.every(isCurveKey)) return "server_keys must list 1 to 4 public node keys";
  if (ca !== "" && !hasCertificate(ca)) return '"ca" holds no certificate in PEM format';
  return { token, ca, allowsOpen };
}

/** Returns what is wrong instead of throwing it: an error of JSON.parse() would quote the text, and so the token. */
function parse(data: Buffer): Contents | string {
  if (data.length > MOST_FILE_BYTES) return "it is larger than 1 MiB";
  if (data.toString().trim() === "") return "it is empty";
  if (data.includes(0)) return "it is UTF-16 or binary; save it as UTF-8";
  try {
    return contentsOf(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(data)));
  } catch (error) {
    if (!(error instanceof SyntaxError)) return EXPECTED;
    const line = /\(line (\d+) column \d+\)$/.exec(error.message)?.[1];
    return `${EXPECTED}. ${line ? `Line ${line}` : "It"} has a syntax error; JSON allows no comments or trailing commas`;
  }
}

function read(path: string): Contents | string {
  try {
    return parse(readStart(path));
  } catch (error) {
    const { errno } = error as NodeJS.ErrnoException;
    return errno === undefined ? "it cannot be read" : getSystemErrorMessage(errno).replace(/^./, (first) => first.toUpperCase());
  }
}

/** A path that names no file may be a secret that was given in place of its file. */
function printable(path: string): string {
  if (existsSync(path)) return path;
  let known = 0; // the length of the folders that exist
  for (let end = path.indexOf(sep) + 1; end > 0 && existsSync(path.slice(0, end)); end = path.indexOf(sep, end) + 1) known = end;
  const isFileName = /\.(json|pem|token)$/.test(path) && !/\{|\n|dkv_/.test(path);
  if (isFileName || path.length - known <= MOST_SHOWN_MISSING) return path;
  return `${path.slice(0, known)}(hidden: expected a path, but this may be a secret)`;
}

export class CredentialsFile implements Login {
  readonly #path: string;
  #contents: Contents = { token: "", ca: "", allowsOpen: false };
  /** Of the last reading. */
  #problem = "";

  /** Throws Unauthenticated for a bad file. */
  constructor(path: unknown) {
    if (typeof path !== "string") throw new TypeError("credentials must be the path of a credentials file");
    this.#path = resolve(path); // the program may change its working directory
    this.#reread();
    if (this.#problem) throw new Unauthenticated(this.#problem);
  }

  get token(): string {
    return this.#contents.token;
  }

  /** In PEM. Empty for the system's. */
  get ca(): string {
    return this.#contents.ca;
  }

  tokenFor(node: string, token: string): string | undefined {
    if (this.#contents.allowsOpen && !node.startsWith("https:")) return undefined;
    if (mayGetToken(node)) return token;
    throw this.#refusal(`a token needs an https URL, not ${node}; if that node is not secured, ` +
      `connect without credentials, or set allow_open in ${this.#path}`);
  }

  refusedBy(node: string): Unauthenticated {
    return this.#refusal(`${node} refused the token in ${this.#path}: it is wrong, expired or revoked`);
  }

  distrusts(node: string, why: string, cause: unknown): Unauthenticated {
    return this.#refusal(`cannot verify the certificate of ${node} with ${this.#path}: ${why}`, { cause });
  }

  /** A node may not know a new user yet, and the file may be replaced a moment after its token. */
  logsInAgain(error: DistriKVError, refusals: Refusals): boolean {
    if (!(error instanceof Unauthenticated)) return false;
    this.#reread();
    return !refusals.isDefinite(error);
  }

  /** Keeps the old contents if the file is unreadable, because somebody may be replacing it. */
  #reread(): void {
    const contents = read(this.#path);
    if (typeof contents === "string") this.#problem = `credentials: ${printable(this.#path)}: ${contents}`;
    else [this.#contents, this.#problem] = [contents, ""];
  }

  #refusal(text: string, options?: ErrorOptions): Unauthenticated {
    return new Unauthenticated(this.#problem ? `${text} (${this.#problem})` : text, options);
  }
}
