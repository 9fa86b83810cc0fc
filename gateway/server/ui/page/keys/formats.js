// A value as editable text, JSON or hex. Showing and parsing it again changes nothing.

import { decodeUtf8, encodeUtf8, hexOf } from "../bytes.js";

/** @typedef {"Text" | "JSON" | "Hex"} Format */

/** Larger values are shown in part and read-only, to keep the page responsive. */
export const EDITABLE_BYTES = { Text: 1 << 20, JSON: 1 << 18, Hex: 1 << 16 };
const MAX_INDENT = 40;
const BYTE_ORDER_MARK = "\ufeff";
/** A string, an empty container, punctuation or white space. Parsing instead would round large numbers and reorder fields. */
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;

/**
 * Without a byte-order mark, which is invisible and easily deleted or displaced.
 * @param {Uint8Array} value
 */
const lenientTextOf = (value) => new TextDecoder().decode(value);

/**
 * Undefined for binary data, and for mixed line ends, which a text field cannot keep.
 * @param {Uint8Array} value
 */
function textOf(value) {
  const text = decodeUtf8(value);
  if (text === undefined || /[\x00-\x08\x0b\x0c\x0e-\x1f]|\r(?!\n)/.test(text)) return undefined;
  return text.includes("\r\n") && /(^|[^\r])\n/.test(text) ? undefined : text;
}

/** @param {string} text */
export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** @param {string} json */
function indented(json) {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  return json.replace(JSON_TOKEN, (token) => {
    if (token === "{" || token === "[") return (depth++, token + newline());
    if (token === "}" || token === "]") return (depth--, newline() + token);
    if (token === ",") return token + newline();
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

/**
 * If the JSON is on one evenly spaced line: a function that lays out any JSON in the same way.
 * Other JSON is shown and saved as it is.
 * @param {string} json
 */
function oneLineLayoutOf(json) {
  const ending = json.slice(json.trimEnd().length);
  const layouts = [[",", ":"], [", ", ": "], [",", ": "]].map(([comma, colon]) => (/** @type {string} */ text) =>
    text.replace(JSON_TOKEN, (token) => (token === "," ? comma : token === ":" ? colon : token.startsWith('"') ? token : token.replace(/\s/g, ""))) + ending);
  return layouts.find((layout) => layout(json) === json);
}

/**
 * Whether the format shows the value in another layout than the stored one.
 * @param {Uint8Array} value @param {Format} format
 */
export function isIndented(value, format) {
  return format === "JSON" && showValue(value, format).trimEnd() !== lenientTextOf(value).trimEnd();
}

/**
 * The formats that can show this value, the best one first.
 * @param {Uint8Array} value
 * @returns {Format[]}
 */
export function formatsOf(value) {
  const text = textOf(value)?.replace(/^\ufeff/, "");
  if (text === undefined) return ["Hex"];
  if (value.length > EDITABLE_BYTES.JSON || !isJson(text)) return ["Text", "Hex"];
  return /^\s*[{[]/.test(text) ? ["JSON", "Text", "Hex"] : ["Text", "JSON", "Hex"];
}

/** @param {Uint8Array} value @param {Format} format One of formatsOf(value). */
export function showValue(value, format) {
  const shown = value.subarray(0, EDITABLE_BYTES[format]);
  if (format === "Hex") return Array.from(shown, (byte, index) => hexOf(byte) + (index % 16 === 15 ? "\n" : " ")).join("").trimEnd();
  const text = lenientTextOf(shown);
  return format === "JSON" && oneLineLayoutOf(text) ? indented(text) : text;
}

/**
 * Throws if `text` is not in the format.
 * @param {string} text @param {Format} format @param {Uint8Array} before Its line ends, byte-order mark and JSON layout are kept.
 */
export function parseValue(text, format, before) {
  if (format === "Hex") {
    const digits = text.replace(/\s/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2 !== 0) throw new Error("Hex needs two digits for each byte, such as 00 ff.");
    return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  }
  if (format === "JSON" && !isJson(text)) throw new Error("This is not valid JSON. Correct it, or switch to Text to save it anyway.");
  const layout = format === "JSON" ? oneLineLayoutOf(lenientTextOf(before)) : undefined;
  const mark = text && decodeUtf8(before.subarray(0, 3)) === BYTE_ORDER_MARK ? BYTE_ORDER_MARK : "";
  return encodeUtf8(mark + (layout ? layout(text) : before.includes(13) ? text.replaceAll("\n", "\r\n") : text));
}
