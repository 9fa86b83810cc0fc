// The slot ring: which shard owns which slots.

import { card, h, svg } from "../dom.js";
import { counted, number } from "../format.js";

const SLOTS = 16384;
const RADIUS = 78;
const COLORS = 8;
/** Left blank at each end of a range. */
const GAP_SLOTS = 24;

/**
 * The CSS class that gives a shard its color.
 * @param {ClusterReport} report
 * @param {string} name
 */
export function colorOf(report, name) {
  return `c${Math.max(report.shards.findIndex((shard) => shard.name === name), 0) % COLORS}`;
}

/**
 * Slot 0 is at the top.
 * @param {number} slot
 */
function point(slot) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return `${(RADIUS * Math.sin(angle)).toFixed(2)} ${(-RADIUS * Math.cos(angle)).toFixed(2)}`;
}

/**
 * In two halves, because one arc cannot be a full circle.
 * @param {[number, number]} range
 */
function arc([first, last]) {
  const gap = Math.min(GAP_SLOTS, (last + 1 - first) / 4);
  const [from, to] = [first + gap, last + 1 - gap];
  const curve = `A${RADIUS} ${RADIUS} 0 0 1 `;
  return `M${point(from)}${curve}${point((from + to) / 2)}${curve}${point(to)}`;
}

/** @param {ClusterReport} report @param {Topology | undefined} topology */
export function ringCard(report, topology) {
  const isDown = (/** @type {string} */ name) => report.shards.some((shard) => shard.name === name && !shard.served);
  const arcs = (topology?.shards ?? []).map(({ name, slots, slot_count }) =>
    svg("path", { class: `${colorOf(report, name)}${isDown(name) ? " down" : ""}`, d: slots.map(arc).join("") },
      svg("title", {}, `${name}: ${counted(slot_count, "slot")}${isDown(name) ? ", unavailable" : ""}`)));
  const legend = report.shards.map(({ name, slot_count }) =>
    h("span", {}, h("i", { class: `swatch ${colorOf(report, name)}` }), `${name} `,
      h("b", {}, `${Math.round((100 * slot_count) / SLOTS)}%`)));
  return card("Slot ring", null,
    svg("svg", { class: "ring", viewBox: "-92 -92 184 184", role: "img", "aria-label": "The slots of each shard" }, ...arcs,
      svg("text", { class: "total", y: 2 }, number(SLOTS)),
      svg("text", { y: 20 }, `slots in ${counted(report.shards.length, "shard")}`)),
    h("div", { class: "legend centered" }, ...legend));
}
