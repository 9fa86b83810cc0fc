// A value as editable text, JSON or hex. Showing and parsing it again changes nothing but the whitespace of JSON.

import { decodeUtf8, encodeUtf8, hexOf } from "../bytes.js";

/** @typedef {"Text" | "JSON" | "Hex"} Format */

/** Larger values are shown in part and read-only, to keep the page responsive. */
export const EDITABLE_BYTES = { Text: 1 << 20, JSON: 1 << 18, Hex: 1 << 16 };
const MAX_INDENT = 40;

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
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Works on tokens: parsing would round large numbers and reorder fields.
 * @param {string} json
 */
function indented(json) {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return (depth++, token + newline());
    if (token === "}" || token === "]") return (depth--, newline() + token);
    if (token === ",") return token + newline();
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

/**
 * The formats that can show this value, the best one first.
 * @param {Uint8Array} value
 * @returns {Format[]}
 */
export function formatsOf(value) {
  const text = textOf(value);
  if (text === undefined) return ["Hex"];
  if (value.length > EDITABLE_BYTES.JSON || !isJson(text)) return ["Text", "Hex"];
  return /^\s*[{[]/.test(text) ? ["JSON", "Text", "Hex"] : ["Text", "JSON", "Hex"];
}

/** @param {Uint8Array} value @param {Format} format One of formatsOf(value). */
export function showValue(value, format) {
  const shown = value.subarray(0, EDITABLE_BYTES[format]);
  if (format === "Hex") return Array.from(shown, (byte, index) => hexOf(byte) + (index % 16 === 15 ? "\n" : " ")).join("").trimEnd();
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(shown);
  return format === "JSON" ? indented(text) : text;
}

/**
 * Throws if `text` is not in the format.
 * @param {string} text @param {Format} format @param {Uint8Array} before Its line ends are kept.
 */
export function parseValue(text, format, before) {
  if (format === "Hex") {
    const digits = text.replace(/\s/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2 !== 0) throw new Error("Hex needs two digits for each byte, such as 00 ff.");
    return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  }
  if (format === "JSON" && !isJson(text)) throw new Error("This is not valid JSON. Correct it, or switch to Text to save it anyway.");
  return encodeUtf8(before.includes(13) ? text.replaceAll("\n", "\r\n") : text);
}
