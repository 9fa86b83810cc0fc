// Numbers, sizes and times for people.

const exact = new Intl.NumberFormat("en");
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const abbreviated = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number} value */
export const number = (value) => exact.format(value);

/**
 * "4,560", "1.23M".
 * @param {number} value
 */
export const compact = (value) => (value < 10_000 ? rounded : abbreviated).format(value);

/**
 * "1 key", "2,000 keys".
 * @param {number} value
 * @param {string} noun
 */
export const counted = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {string} text */
export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {number} bytes */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power === 0 || value >= 100 ? 0 : 1)} ${units[power]}`;
}

/**
 * "45 s", "12 min", "5 h", "3 d".
 * @param {number} ms
 */
export function duration(ms) {
  const seconds = Math.max(ms, 0) / 1000;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} d`;
}

/**
 * The local time of day.
 * @param {number} unixMs
 */
export const clock = (unixMs) => new Date(unixMs).toLocaleTimeString("en-GB");
