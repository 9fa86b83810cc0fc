// What reads return.
import { type Bytes, fromJsonField, type PlainBytes, toBytes, toText } from "./bytes.js";
import { fromEtag, type Version } from "./versions.js";

/** Defines the field `name` or, if the data is not text, `nameBytes`. So copies and JSON have the one that can be read. */
export function defineField(target: object, name: "key" | "value", data: Bytes): void {
  try {
    (target as Record<string, string>)[name] = toText(name, data);
  } catch {
    Object.defineProperties(target, { [name]: { get: () => toText(name, data) }, [`${name}Bytes`]: { value: data, enumerable: true } });
  }
}

/** A key as text and as bytes. */
export class Keyed {
  /** Throws TypeError if the key is not UTF-8. */
  declare readonly key: string;

  constructor(key: Bytes) {
    defineField(this, "key", key);
  }

  get keyBytes(): PlainBytes {
    return toBytes(this.key);
  }
}

/** In a scan with a delimiter: the common prefix of some deeper keys. */
export class Group extends Keyed {}

/** A record in a batch's result, a page or an event. */
export interface EntryJson {
  key?: Bytes;
  key_b64?: string;
  prefix?: string;
  prefix_b64?: string;
  value?: Bytes;
  value_b64?: string;
  etag?: string | undefined;
  /** On the stream, in place of the ETag. */
  version?: Version | undefined;
  ttl_ms?: number | undefined;
  content_type?: string | undefined;
  lease?: string | undefined;
}

/** A key with its value. */
export class Entry extends Keyed {
  /** Throws TypeError if the value is not UTF-8. Empty with `keysOnly`. */
  declare readonly value: string;
  readonly version: Version;
  /** The time left, or the full TTL of the key's lease. Undefined if the key is permanent. */
  readonly ttlMs: number | undefined;
  readonly contentType: string | undefined;
  /** The id of the key's lease. Only reads of single keys report it. */
  readonly lease: string | undefined;

  constructor(json: EntryJson, key = keyOf(json), value = valueOf(json)) {
    super(key);
    defineField(this, "value", value);
    this.version = versionOf(json);
    this.ttlMs = json.ttl_ms;
    this.contentType = json.content_type;
    this.lease = json.lease;
  }

  get valueBytes(): PlainBytes {
    return toBytes(this.value);
  }
}

export function keyOf(json: EntryJson): Bytes {
  return fromJsonField(json.key, json.key_b64) ?? "";
}

export function versionOf(json: EntryJson): Version {
  return json.version ?? fromEtag(json.etag);
}

export function valueOf(json: EntryJson): Bytes {
  return fromJsonField(json.value, json.value_b64) ?? "";
}

/** All records with a prefix, as of one instant. */
export interface Listing {
  entries: Entry[];
  /** Changes if one of these keys changes, or if one is added or deleted. */
  etag: Version;
}

export function listingOf(items: EntryJson[], etag: string | null | undefined): Listing {
  return { entries: items.map((item) => new Entry(item)), etag: fromEtag(etag) };
}
