// The overview of the cluster: health and totals.

import { badge, h } from "../dom.js";
import { compact, counted, duration, number, size } from "../format.js";
import { isInSync, isUnconfirmed } from "./tables.js";

/** @param {ClusterReport} report */
export function heading(report) {
  const health = !report.shards.some((shard) => shard.served) ? badge("bad", "No shard serves")
    : !report.writable ? badge("bad", "Some requests fail")
    : report.findings[0]?.severity === "critical" ? badge("bad", "Critical")
    : report.problems.length > 0 ? badge("warning", "Degraded")
    : badge("good", "Healthy");
  return [
    h("h1", {}, report.cluster),
    h("span", { id: "health", role: "status" }, health),
    h("span", { class: "muted aside" }, `Seen from ${report.seen_by} · topology version ${report.topology_version}`),
  ];
}

/** @param {string} label @param {string} value @param {string} note @param {import("../dom.js").Tone} tone */
export function tile(label, value, note, tone = "plain") {
  return h("div", { class: "card tile" }, h("dt", {}, label), h("dd", { class: tone }, value), h("dd", { class: "muted" }, note));
}

/** @param {string} label @param {string} note @param {boolean[]} states @param {import("../dom.js").Tone} otherwise */
function fraction(label, note, states, otherwise) {
  if (states.length === 0) return tile(label, "None", "one copy of each shard");
  const good = states.filter(Boolean).length;
  return tile(label, `${good} / ${states.length}`, note, good === states.length ? "plain" : otherwise);
}

/**
 * A cluster's backup is as old as that of its oldest shard.
 * @param {ClusterReport} report
 */
function backupTile(report) {
  const times = report.shards.filter((shard) => shard.slot_count > 0).flatMap((shard) => shard.usage?.backed_up_ms ?? []);
  const known = times.filter((time) => time > 0);
  if (known.length === 0) return tile("Last backup", "None", "known to the nodes");
  const age = `${duration(report.time_ms - Math.min(...known))} ago`;
  if (known.length === times.length) return tile("Last backup", age, new Date(Math.min(...known)).toLocaleString());
  return tile("Last backup", age, `none for ${counted(times.length - known.length, "shard")}`, "warning");
}

/** @param {ClusterReport} report */
export function tiles(report) {
  const usages = report.shards.flatMap((shard) => shard.usage ?? []);
  const total = (/** @type {"keys" | "bytes"} */ field) => usages.reduce((sum, usage) => sum + usage[field], 0);
  const note = usages.length === report.shards.length ? "estimated" : `in ${usages.length} of ${report.shards.length} shards`;
  const replicas = report.shards.flatMap((shard) => shard.replicas);
  return [
    fraction("Nodes", "reachable", report.nodes.map((node) => node.reachable), "warning"),
    fraction("Shards", "available", report.shards.map((shard) => shard.served), "bad"),
    fraction("Replicas", report.shards.some(isUnconfirmed) ? "last known in sync" : "in sync", replicas.map(isInSync), "warning"),
    tile("Keys", total("keys") < 1e6 ? number(total("keys")) : compact(total("keys")), note),
    tile("Data", size(total("bytes")), note),
    backupTile(report),
  ];
}
