// Keys and values are bytes. This file converts them to and from text, JSON fields and URLs, without loss.

/** A string stands for its UTF-8 encoding. */
export type Bytes = string | Uint8Array;

/** Bytes that Blob, fetch and WebCrypto accept. */
export type PlainBytes = Uint8Array<ArrayBuffer>;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const lenientDecoder = new TextDecoder();
/** A function takes only so many arguments. */
const CHUNK_BYTES = 8192;

/** Throws TypeError for other types, and for text that UTF-8 cannot represent. */
export function checkedBytes(what: string, given: unknown): Bytes {
  if (typeof given === "string") {
    if (!given.isWellFormed()) throw new TypeError(`the ${what} has an unpaired surrogate`);
    return given;
  }
  if (!ArrayBuffer.isView(given)) throw new TypeError(`the ${what} must be a string or a Uint8Array, not ${typeof given}`);
  // A copy, because the caller may reuse its buffer before a retry or a commit.
  return new Uint8Array(given.buffer, given.byteOffset, given.byteLength).slice();
}

/** REQUIRES: `data` is not shared memory. checkedBytes() copies that. */
export function toBytes(data: Bytes): PlainBytes {
  return typeof data === "string" ? encoder.encode(data) : (data as PlainBytes);
}

/** Throws TypeError if the bytes are not UTF-8. */
export function toText(what: "key" | "value", data: Bytes): string {
  try {
    return typeof data === "string" ? data : decoder.decode(data);
  } catch {
    throw new TypeError(`the ${what} is not UTF-8; use the entry's ${what}Bytes`);
  }
}

/** One character for each byte. Such strings compare as the keys do, and can index a Map. */
export function toBinary(data: Bytes): string {
  if (typeof data === "string" && !/[^ -~]/.test(data)) return data;
  const bytes = toBytes(data);
  let binary = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) binary += String.fromCharCode(...bytes.subarray(at, at + CHUNK_BYTES));
  return binary;
}

/** As text, with U+FFFD for what is not UTF-8. */
export function fromBase64Url(base64: string): string {
  return lenientDecoder.decode(Uint8Array.fromBase64(base64, { alphabet: "base64url" }));
}

/** The text of a header in UTF-8. fetch gives one character for each byte. */
export function headerText(binary: string): string {
  return lenientDecoder.decode(Uint8Array.from(binary, (one) => one.charCodeAt(0)));
}

/** A copy of the pieces, one after another. */
export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(pieces.reduce((bytes, { length }) => bytes + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/** Empty if the body is not a JSON object. */
export function jsonIn(pieces: readonly Uint8Array[]): object {
  try {
    return (JSON.parse(lenientDecoder.decode(pieces.length === 1 ? pieces[0] : joined(pieces))) as object | null) ?? {};
  } catch {
    return {};
  }
}

/** The JSON of the field `name` for text, or of `name_b64` for bytes. */
export function jsonField(name: string, data: Bytes): string {
  return typeof data === "string" ? `"${name}":${JSON.stringify(data)}` : `"${name}_b64":"${data.toBase64()}"`;
}

/** The reverse of jsonField(). */
export function fromJsonField(text: Bytes | undefined, base64: string | undefined): Bytes | undefined {
  return base64 === undefined ? text : Uint8Array.fromBase64(base64);
}

export function percentEncoded(data: Bytes): string {
  return toBinary(data).replace(/[^\w.~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Undefined for the keys "." and "..", which fetch removes from a path even if they are percent-encoded. */
export function keyPath(key: Bytes): string | undefined {
  const encoded = percentEncoded(key);
  return encoded === "." || encoded === ".." ? undefined : `/v1/kv/${encoded}`;
}

/** An array repeats its parameter. Undefined and false leave it out. */
export type Query = Record<string, Bytes | readonly Bytes[] | number | boolean | undefined>;

export function queryString(query: Query, separator = "?"): string {
  const pairs = Object.entries(query).flatMap(([name, given]) => {
    if (given === undefined || given === false) return [];
    const values = typeof given === "number" || given === true ? [String(given)] : [given].flat();
    return values.map((value) => `${name}=${percentEncoded(checkedBytes(name, value))}`);
  });
  return pairs.length > 0 ? separator + pairs.join("&") : "";
}
