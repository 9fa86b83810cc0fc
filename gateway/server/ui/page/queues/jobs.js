// The table of a queue's jobs.

import { keyOfJson, showBytes } from "../bytes.js";
import { table } from "../cluster/tables.js";
import { h } from "../dom.js";
import { duration, number, size } from "../format.js";

export const PREVIEW_BYTES = "4096";
const SUMMARY_CHARACTERS = 80;

/**
 * A long text is folded to its beginning: up to the end of the first line that has a letter or digit.
 * @param {string} bytes One character per byte. @param {number} wholeSize If it is larger, the node has cut the text.
 */
function excerpt(bytes, wholeSize = bytes.length) {
  const text = showBytes(bytes);
  const trimmed = showBytes(bytes.replaceAll("\r\n", "\n")).trim();
  const beginning = (/^[^\p{L}\p{N}]*[^\n]*/u.exec(trimmed)?.[0] ?? "").replace(/\s*\n\s*/g, " ");
  const summary = [...beginning].slice(0, SUMMARY_CHARACTERS).join("");
  const isWhole = wholeSize === bytes.length;
  if (!trimmed && isWhole) return h("span", { class: "muted" }, text ? "Blank" : "Empty");
  if (summary === trimmed && isWhole) return h("span", { class: "mono" }, summary);
  return h("details", {}, h("summary", { class: "mono" }, `${summary}…`), h("pre", {}, text),
    !isWhole && h("span", { class: "muted" }, `The first ${size(bytes.length)} of ${size(wholeSize)}`));
}

/** @param {number | undefined} unixMs */
const timeText = (unixMs) => (unixMs === undefined ? "–" : new Date(unixMs).toLocaleString());

/**
 * A worker may give no name, and a job that 0.8.0 has set aside has no record of its death.
 * @param {ListedJob} job @param {JobState} state @param {boolean} withErrors
 * @returns {Record<string, import("../dom.js").Child>}
 */
function stateCells({ tries, worker, error, due_at_ms, died_at_ms, hold_left_ms }, state, withErrors) {
  const triesText = tries === undefined ? "–" : number(tries);
  const text = (/** @type {string | undefined} */ known) => (known === undefined ? h("span", { class: "muted" }, "Unknown") : excerpt(keyOfJson(known, undefined)));
  if (state === "dead") return { Error: text(error), Died: timeText(died_at_ms), Tries: triesText };
  const last = withErrors && { "Last error": error === undefined ? "–" : text(error) };
  if (state === "held") return { ...last, Worker: text(worker), "Hold left": hold_left_ms === undefined ? "–" : duration(hold_left_ms), Try: triesText };
  return { ...last, Due: timeText(due_at_ms), Tries: triesText };
}

/** @param {ListedJob[]} jobs @param {JobState} state @param {false | ((id: string) => HTMLElement)} actions */
export function jobsTable(jobs, state, actions) {
  const withErrors = jobs.some(({ error }) => error !== undefined);
  const rows = jobs.map((job) => ({
    ID: h("code", {}, job.id),
    Job: excerpt(keyOfJson(job.value, job.value_b64), job.size),
    ...stateCells(job, state, withErrors),
    ...(actions && { Action: actions(job.id) }),
  }));
  return table(rows, jobs.map(({ id }) => id));
}
