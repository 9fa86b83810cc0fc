// The counts of queues, as a table and as tiles.

import { keyOfJson, showKey } from "../bytes.js";
import { tile } from "../cluster/summary.js";
import { chips, table } from "../cluster/tables.js";
import { badge, h } from "../dom.js";
import { duration, number } from "../format.js";
import { queueLink } from "../route.js";

/** As in the alert DistrikvQueueBehind. */
const LATE_AFTER_MS = 10 * 60_000;

/**
 * A held job may rightly take long while no other one waits, and a paused queue is meant to wait.
 * @param {QueueCounts} counts
 */
export const isLate = ({ ready, oldest_age_ms: age = 0, paused }) => ready > 0 && age > LATE_AFTER_MS && !paused;

/** @type {Record<string, (queue: QueueCounts) => number>} For each column, what puts a queue higher. Equal ones stay in the order of their names. */
const RANKS = {
  Queue: () => 0,
  State: (queue) => (isLate(queue) ? 2 : queue.paused ? 1 : 0),
  Ready: ({ ready }) => ready,
  Held: ({ held }) => held,
  Delayed: ({ delayed }) => delayed,
  Dead: ({ dead }) => dead,
  "Oldest job": ({ oldest_age_ms: age = -1 }) => age,
};
const DEFAULT_ORDER = "State";

/** @param {QueueCounts} counts @param {JobState} state */
export function countText(counts, state) {
  const isCapped = counts.capped && counts[state] === Math.max(counts.ready, counts.held, counts.delayed, counts.dead);
  return number(counts[state]) + (isCapped ? "+" : "");
}

/** @param {QueueCounts} counts */
const oldestText = ({ oldest_age_ms: age }) => (age === undefined ? "–" : duration(age));

/** @param {QueueCounts} counts */
function stateBadge(counts) {
  if (counts.paused) return badge("warning", "Paused");
  if (isLate(counts)) return h("span", { title: `Jobs wait for a worker, and the oldest job has been due for more than ${duration(LATE_AFTER_MS)}` }, badge("bad", "Late"));
  return badge("plain", counts.ready + counts.held + counts.delayed + counts.dead > 0 ? "Active" : "Empty");
}

/** @param {QueueCounts} counts */
export const marks = (counts) => chips([stateBadge(counts), counts.capped && badge("info", "Counts capped")]);

/** @param {QueueCounts} counts */
export function countTiles(counts) {
  return h("dl", { class: "tiles" },
    tile("Ready", countText(counts, "ready"), "for a worker"),
    tile("Held", countText(counts, "held"), "by workers"),
    tile("Delayed", countText(counts, "delayed"), "not due yet"),
    tile("Dead", countText(counts, "dead"), "set aside", counts.dead > 0 ? "bad" : "plain"),
    tile("Oldest job", oldestText(counts), "ready or held", isLate(counts) ? "bad" : "plain"));
}

/**
 * @param {ListedQueue[]} byName @param {(name: Key) => boolean} mayOpen
 * @param {string | undefined} sort A column. @param {(column: string) => string} linkTo
 */
export function queuesTable(byName, mayOpen, sort, linkTo) {
  const column = sort && Object.hasOwn(RANKS, sort) ? sort : DEFAULT_ORDER;
  const queues = byName.toSorted((a, b) => RANKS[column](b) - RANKS[column](a));
  const rows = queues.map((queue) => {
    const name = keyOfJson(queue.name, undefined);
    const link = (/** @type {HTMLElement} */ label, tab = "") => (mayOpen(name) ? h("a", { href: queueLink(name, tab) }, label) : label);
    return {
      Queue: link(h("span", { class: "mono" }, showKey(name))),
      State: marks(queue),
      Ready: countText(queue, "ready"),
      Held: countText(queue, "held"),
      Delayed: countText(queue, "delayed"),
      Dead: queue.dead > 0 ? link(badge("bad", countText(queue, "dead")), "dead") : "0",
      "Oldest job": isLate(queue) ? h("b", { class: "late" }, oldestText(queue)) : oldestText(queue),
    };
  });
  return table(rows, queues.map(({ name }) => name), { column, linkTo });
}
