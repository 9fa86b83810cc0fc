// Values in JSON.
import { type Bytes, toText } from "./bytes.js";
import { InvalidJson } from "./errors.js";
import { type Operation, valueGet } from "./operations.js";

export const JSON_TYPE = "application/json";

/** The error has no cause, because that would quote the value. */
export function parsedJson(value: Bytes): unknown {
  try {
    return JSON.parse(toText("value", value));
  } catch {
    throw new InvalidJson("the value is not valid JSON");
  }
}

export function jsonGet(key: Bytes): Operation {
  const get = valueGet(key);
  return { ...get, read(json) {
    const value = get.read(json);
    return value === undefined ? undefined : parsedJson(value);
  } };
}

/** Throws TypeError for what JSON.stringify() would lose without an error. A property that is undefined counts as absent. */
export function jsonText(value: unknown): string {
  const refusal = (what: string): TypeError => new TypeError(`JSON cannot hold ${what}`);
  const text = JSON.stringify(value, function (this: unknown, _, part: unknown) {
    if (typeof part === "number" && !Number.isFinite(part)) throw refusal(String(part));
    if (typeof part === "function" || typeof part === "symbol") throw refusal(`a ${typeof part}`);
    if (part instanceof Map || part instanceof Set) throw refusal("a Map or a Set");
    if (part instanceof Promise) throw refusal("a Promise; await it");
    if (part === undefined && Array.isArray(this)) throw refusal("undefined");
    return part;
  }) as string | undefined;
  if (text === undefined) throw refusal("undefined");
  return text;
}
