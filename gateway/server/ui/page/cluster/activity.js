// Slot migrations and recent failovers.

import { badge, button, card, h, placeholder } from "../dom.js";
import { counted, duration, number, size } from "../format.js";
import { pauseRebalance, resumeRebalance } from "./commands.js";

const UNLIMITED_RATE = 2 ** 32 - 1;
const SHOWN_FAILOVERS = 10;

/**
 * The destination's own estimate omits what the source still has in memory. The source's key count includes it.
 * @param {MoveReport} move @param {ShardReport | undefined} source
 */
function recordsToMove(move, source) {
  const share = source?.usage && source.slot_count > 0 ? (source.usage.keys * move.slot_count) / source.slot_count : 0;
  return Math.max(move.copied_records + move.records_to_come, Math.round(share));
}

/** @param {MoveReport} move @param {ShardReport[]} shards @param {boolean} isPaused */
function moveItem(move, shards, isPaused) {
  const total = recordsToMove(move, shards.find((shard) => shard.name === move.from));
  const progress = move.copied_records === 0 ? (isPaused ? "Paused" : "Queued")
    : `${number(move.copied_records)} of about ${counted(total, "record")} copied (${size(move.copied_bytes)})`;
  const route = `${move.from} → ${move.to}`;
  return h("li", { class: "move" },
    h("b", {}, route),
    h("span", { class: "muted" }, `${counted(move.slot_count, "slot")} left`),
    h("progress", { max: Math.max(total, 1), value: move.copied_records, "aria-label": route }),
    h("span", { class: "muted" }, move.waits_until ? `Waiting until ${move.waits_until}` : progress));
}

/** @param {ClusterReport} report @param {boolean} isAdmin */
export function movesCard({ moves, shards, move_rate: rate }, isAdmin) {
  const isPaused = rate === 0;
  const controls = h("span", { class: "chips" },
    isPaused ? badge("warning", "Paused") : rate !== UNLIMITED_RATE && badge("info", `Limit ${size(rate * 1024)}/s`),
    isAdmin && isPaused && button("Resume", resumeRebalance, { class: "small" }),
    isAdmin && !isPaused && moves.length > 0 && button("Pause", pauseRebalance, { class: "small" }));
  const items = moves.map((move) => moveItem(move, shards, isPaused));
  return card("Rebalance", controls,
    items.length === 0 ? placeholder("No slots are moving.") : h("ul", { class: "rows" }, ...items));
}

/** @param {ClusterReport} report */
export function failoversCard({ failovers, time_ms: now, seen_by: node }) {
  const items = failovers.slice(0, SHOWN_FAILOVERS).map(({ time_ms: time, shard, from, to, epoch }) =>
    h("li", { "data-id": `${shard} ${epoch}` },
      h("span", {}, h("b", {}, shard), `: ${from} → ${to} `, h("span", { class: "tag" }, `epoch ${epoch}`)),
      h("time", { class: "muted", title: new Date(time).toLocaleString() }, `${duration(now - time)} ago`)));
  return card("Recent failovers", null,
    items.length === 0 ? placeholder(`None since ${node} started.`) : h("ul", { class: "rows" }, ...items));
}
