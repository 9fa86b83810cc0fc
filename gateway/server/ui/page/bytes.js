// Keys are bytes. The page keeps each as a string of one character per byte, so that any key can be compared and sliced.
// People see and type UTF-8, with \xNN for any byte that is invalid or would be invisible.

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Undefined if the bytes are not UTF-8.
 * @param {Uint8Array} bytes
 */
export function decodeUtf8(bytes) {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** @param {string} text */
export const encodeUtf8 = (text) => new TextEncoder().encode(text);

/** @param {number} byte */
export const hexOf = (byte) => byte.toString(16).padStart(2, "0");

/** @param {string} text @returns {Key} */
const keyOfText = (text) => Array.from(encodeUtf8(text), (byte) => String.fromCharCode(byte)).join("");

/** @param {Key} key */
const escaped = (key) => key.replace(/[^]/g, (byte) => `\\x${hexOf(byte.charCodeAt(0))}`);

/** @param {string} _ @param {string} digits */
const unescaped = (_, digits) => String.fromCharCode(parseInt(digits, 16));

/** What may be one UTF-8 character, else one byte. */
const CHARACTER = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^]/g;

/** @param {string} string One character per byte. @param {(text: string, at: number) => boolean} isVisibleSpace */
function show(string, isVisibleSpace) {
  return string.replace(CHARACTER, (bytes, /** @type {number} */ at) => {
    const text = bytes < "\x80" ? bytes : decodeUtf8(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
    if (text === undefined) return escaped(bytes);
    const isHidden = /[\p{Cc}\p{Cf}\p{Z}]/u.test(text) && !isVisibleSpace(text, at);
    const looksEscaped = /^\\x[0-9a-fA-F]{2}/.test(string.slice(at, at + 4));
    return isHidden || looksEscaped ? escaped(bytes) : text;
  });
}

/**
 * The inverse of parseKey().
 * @param {Key} key
 */
export const showKey = (key) => show(key, (text, at) => text === " " && at > 0 && at < key.length - 1);

/**
 * As showKey(), but keeps all spaces, tabs and newlines.
 * @param {string} string One character per byte.
 */
export const showBytes = (string) => show(string, (text) => " \t\n".includes(text));

/**
 * One character per byte.
 * @param {Uint8Array} bytes
 */
export function byteString(bytes) {
  const PIECE_BYTES = 8192; // each byte is an argument
  let string = "";
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) string += String.fromCharCode(...bytes.subarray(at, at + PIECE_BYTES));
  return string;
}

/** @param {Uint8Array} a @param {Uint8Array} b */
export const isSameBytes = (a, b) => a === b || (a.length === b.length && a.every((byte, at) => byte === b[at]));

/** @param {string} text @returns {Key} */
export const parseKey = (text) => keyOfText(text).replace(/\\x([0-9a-fA-F]{2})/g, unescaped);

/**
 * For a query.
 * @param {Key} key
 */
export const percentEncode = (key) => key.replace(/[^\w.~/-]/g, (byte) => `%${hexOf(byte.charCodeAt(0))}`);

/** @param {string} text @returns {Key} */
export const percentDecode = (text) => keyOfText(text).replace(/%([0-9a-fA-F]{2})/g, unescaped);

/**
 * The API sends bytes either as text or, in a field that ends in _b64, as base64.
 * @returns {Key}
 */
export function keyOfJson(/** @type {string | undefined} */ text, /** @type {string | undefined} */ base64) {
  return base64 === undefined ? keyOfText(text ?? "") : atob(base64);
}

/**
 * A query without its "?". Undefined values are omitted, and a list repeats its name.
 * @param {Query} parameters
 */
export function queryOf(parameters) {
  return Object.entries(parameters)
    .flatMap(([name, value]) => [value ?? []].flat().map((one) => `${name}=${percentEncode(one)}`))
    .join("&");
}
