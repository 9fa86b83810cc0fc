// The counts of queues, as a table and as tiles.

import { keyOfJson, showKey } from "../bytes.js";
import { tile } from "../cluster/summary.js";
import { chips, table } from "../cluster/tables.js";
import { badge, h } from "../dom.js";
import { duration, number } from "../format.js";
import { queueLink } from "../route.js";

/** @param {QueueCounts} counts @param {JobState} state */
function countText(counts, state) {
  const isCapped = counts.capped && counts[state] === Math.max(counts.ready, counts.held, counts.delayed, counts.dead);
  return number(counts[state]) + (isCapped ? "+" : "");
}

/** @param {QueueCounts} counts */
const oldestText = ({ oldest_age_ms: age }) => (age === undefined ? "–" : duration(age));

/** @param {QueueCounts} counts */
export function marks({ paused, capped }) {
  return chips([paused ? badge("warning", "Paused") : badge("plain", "Active"), capped && badge("info", "Counts capped")]);
}

/** @param {QueueCounts} counts */
export function countTiles(counts) {
  return h("dl", { class: "tiles" },
    tile("Ready", countText(counts, "ready"), "for a worker"),
    tile("Held", countText(counts, "held"), "by workers"),
    tile("Delayed", countText(counts, "delayed"), "not due yet"),
    tile("Dead", countText(counts, "dead"), "set aside", counts.dead > 0 ? "bad" : "plain"),
    tile("Oldest job", oldestText(counts), "ready or held"));
}

/** @param {QueueList["queues"]} queues @param {(name: Key) => boolean} mayOpen */
export function queuesTable(queues, mayOpen) {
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
      "Oldest job": oldestText(queue),
    };
  });
  return table(rows, queues.map(({ name }) => name));
}
