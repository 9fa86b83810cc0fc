// Shows how two values differ. It compares bytes, so binary values and invisible changes show too.

import { byteString, showBytes } from "../bytes.js";
import { h } from "../dom.js";
import { size } from "../format.js";

/** @typedef {{kind: "same" | "del" | "ins", bytes: string}} Part One character per byte. */

/** A longer line is compared by words. */
const LINE_BYTES = 200;
/** Shown on each side of a change. */
const CONTEXT_BYTES = 120;
/** Of one change. The others still get room. */
const MAX_PART_BYTES = 8 << 10;
/** These keep the page responsive. Beyond them, all that lies between the first and the last change counts as one. */
const MAX_COMPARED_BYTES = 4 << 20, MAX_EDITS = 600, MAX_COMPARISONS = 20_000_000, MISMATCH_COST = 100;
const MAX_SHOWN_BYTES = 128 << 10;

/** @param {string} bytes */
function tokensOf(bytes) {
  return (bytes.match(/[^\n]+\n?|\n/g) ?? []).flatMap((line) => (line.length > LINE_BYTES && line.match(/[^, ]+[, ]?|[, ]/g)) || line);
}

/**
 * The start of the UTF-8 character at this offset.
 * @param {string} bytes @param {number} at
 */
function characterStart(bytes, at) {
  const lowest = Math.max(at - 3, 0);
  while (at > lowest && (bytes.charCodeAt(at) & 0xc0) === 0x80) at--;
  return at;
}

/**
 * One change, without what both sides begin and end with.
 * @param {string} before @param {string} after
 * @returns {Part[]}
 */
function narrowed(before, after) {
  const shortest = Math.min(before.length, after.length);
  let start = 0, end = 0;
  while (start < shortest && before[start] === after[start]) start++;
  start = characterStart(before, start);
  while (start + end < shortest && before[before.length - 1 - end] === after[after.length - 1 - end]) end++;
  while (end > 0 && (before.charCodeAt(before.length - end) & 0xc0) === 0x80) end--;
  return [
    { kind: "same", bytes: before.slice(0, start) },
    { kind: "del", bytes: before.slice(start, before.length - end) },
    { kind: "ins", bytes: after.slice(start, after.length - end) },
    { kind: "same", bytes: before.slice(before.length - end) },
  ];
}

/**
 * Undefined if that would take too long. The library has no limit of its own.
 * @param {string} before @param {string} after
 * @returns {Part[] | undefined}
 */
function compared(before, after) {
  if (before.length + after.length > MAX_COMPARED_BYTES) return undefined;
  const old = tokensOf(before), fresh = tokensOf(after);
  if (Math.abs(old.length - fresh.length) > MAX_EDITS) return undefined;
  let budget = MAX_COMPARISONS;
  const comparator = (/** @type {string} */ a, /** @type {string} */ b) => {
    if ((budget -= a === b ? 1 : MISMATCH_COST) < 0) throw new RangeError("too many changes");
    return a === b;
  };
  try {
    return Diff.diffArrays(old, fresh, { comparator })
      .map(({ added, removed, value }) => ({ kind: added ? "ins" : removed ? "del" : "same", bytes: value.join("") }));
  } catch (error) {
    if (budget < 0) return undefined;
    throw error;
  }
}

/** @param {string} before @param {string} after */
function partsOf(before, after) {
  const parts = compared(before, after);
  if (!parts) return narrowed(before, after);
  const isLongChange = (/** @type {number} */ at) =>
    parts[at]?.kind === "del" && parts[at + 1]?.kind === "ins" && parts[at].bytes.length + parts[at + 1].bytes.length > 2 * LINE_BYTES;
  return parts.flatMap((part, at) => (isLongChange(at) ? narrowed(part.bytes, parts[at + 1].bytes) : isLongChange(at - 1) ? [] : part));
}

/** @param {string} text */
const omission = (text) => h("i", {}, `[${text}]`);

/** @param {Part} part */
function shownPart({ kind, bytes }) {
  const kept = kind === "same" ? CONTEXT_BYTES : MAX_PART_BYTES / 2;
  const tag = kind === "same" ? "span" : kind;
  if (bytes.length <= 2 * kept + CONTEXT_BYTES) return h(tag, {}, showBytes(bytes));
  const from = characterStart(bytes, kept), to = characterStart(bytes, bytes.length - kept);
  const omitted = omission(`${size(to - from)} ${kind === "same" ? "unchanged" : "more, not shown"}`);
  return h(tag, {}, showBytes(bytes.slice(0, from)), omitted, showBytes(bytes.slice(to)));
}

/**
 * Marks what was removed and added, and wherever it omits something.
 * @param {Uint8Array} before @param {Uint8Array} after
 */
export function difference(before, after) {
  const element = h("pre", { class: "difference", tabindex: 0, "aria-label": "Differences" });
  let room = MAX_SHOWN_BYTES;
  for (const part of partsOf(byteString(before), byteString(after)).filter(({ bytes }) => bytes)) {
    if (room < 0) {
      element.append(omission("the rest is not shown, and may have more changes"));
      break;
    }
    room -= /** @type {string} */ (element.appendChild(shownPart(part)).textContent).length;
  }
  return element;
}
