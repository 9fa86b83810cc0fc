// The tables of shards and nodes.

import { badge, button, card, h } from "../dom.js";
import { counted, duration, number, size } from "../format.js";
import { failOver } from "./commands.js";
import { colorOf } from "./ring.js";

/** @typedef {import("../dom.js").Child} Child */

const NUMERIC = new Set(["Slots", "Keys", "Size", "Uptime"]);

/**
 * On a phone, each row becomes a block whose cells show `data-label`.
 * @param {Record<string, Child>[]} rows
 * @param {string[]} ids
 */
function table(rows, ids) {
  const align = (/** @type {string} */ column) => (NUMERIC.has(column) || column === "Action") && "number";
  const head = Object.keys(rows[0] ?? {}).map((column) => h("th", { scope: "col", class: align(column) }, column));
  const body = rows.map((row, index) => h("tr", { "data-id": ids[index] },
    ...Object.entries(row).map(([column, cell]) => h("td", { "data-label": column, class: align(column) }, cell))));
  return h("div", { class: "scroll" }, h("table", {}, h("thead", {}, h("tr", {}, ...head)), h("tbody", {}, ...body)));
}

/** @param {Child[]} items */
const chips = (items) => (items.length > 0 ? h("span", { class: "chips" }, ...items) : h("span", { class: "muted" }, "None"));

/** @param {ShardReport["replicas"][number]} replica */
function replicaBadge({ node, sync, lag_events: lag }) {
  if (lag === undefined) return badge("bad", `${node}: down`);
  if (sync === "in_sync") return badge("good", `${node}: in sync`);
  return badge("warning", `${node}: ${sync === "behind" && lag > 0 ? `${number(lag)} behind` : sync}`);
}

/** @param {ShardReport} shard */
function failoverButton(shard) {
  const isPossible = shard.replicas.some((replica) => replica.sync === "in_sync");
  return button("Fail over", () => failOver(shard), {
    class: "small",
    disabled: !isPossible,
    title: !isPossible && "No replica is in sync",
    "aria-label": `Fail over ${shard.name}`,
  });
}

/** @param {ClusterReport} report @param {boolean} isAdmin */
export function shardsCard(report, isAdmin) {
  const rows = report.shards.map((shard) => ({
    Shard: h("b", {}, h("i", { class: `swatch ${colorOf(report, shard.name)}` }), shard.name),
    State: shard.writable ? badge("good", "Serving") : shard.served ? badge("warning", "Read-only") : badge("bad", "Unavailable"),
    Primary: shard.primary,
    Replicas: chips(shard.replicas.map(replicaBadge)),
    Slots: number(shard.slot_count),
    Keys: shard.usage ? number(shard.usage.keys) : "–",
    Size: shard.usage ? size(shard.usage.bytes) : "–",
    ...(isAdmin && { Action: failoverButton(shard) }),
  }));
  return card("Shards", null, table(rows, report.shards.map((shard) => shard.name)));
}

/** @param {ClusterReport} report @param {NodeReport} node */
function nodeState(report, { name, status }) {
  if (!status) return badge("bad", "Unreachable");
  if (status.isolated) return badge("warning", "Isolated");
  if (report.leaving.includes(name)) return badge("info", "Leaving");
  return status.ready ? badge("good", "Ready") : badge("warning", "Not ready");
}

/** @param {ClusterReport} report */
export function nodesCard(report) {
  /** @param {(shard: ShardReport) => boolean} has */
  const shardsThat = (has) => chips(report.shards.filter(has).map((shard) =>
    h("span", { class: "chip" }, h("i", { class: `swatch ${colorOf(report, shard.name)}` }), shard.name)));
  const rows = report.nodes.map((node) => ({
    Node: h("span", { class: "chips" }, h("b", {}, node.name),
      report.keepers.some((keeper) => keeper.node === node.name) && h("span", { class: "tag" }, "keeper")),
    State: nodeState(report, node),
    Zone: node.zone || "–",
    Address: h("span", { class: "mono" }, node.http),
    "Primary of": shardsThat((shard) => shard.primary === node.name),
    "Replica of": shardsThat((shard) => shard.replicas.some((replica) => replica.node === node.name)),
    Version: node.status?.version ?? "–",
    Uptime: node.usage ? duration(node.usage.uptime_ms) : "–",
  }));
  const reached = report.keepers.filter((keeper) => keeper.reached_by > 0).length;
  const keepers = h("span", { class: "muted" }, `${reached} of ${counted(report.keepers.length, "keeper")} reachable`);
  return card("Nodes", keepers, table(rows, report.nodes.map((node) => node.name)));
}
