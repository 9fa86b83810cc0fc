// The tables of shards, nodes, their resources and threads, and quotas.

import { keyOfJson, showKey } from "../bytes.js";
import { badge, button, card, h } from "../dom.js";
import { counted, duration, number, size } from "../format.js";
import { failOver } from "./commands.js";
import { cpuShare, threadRate } from "./rates.js";
import { colorOf } from "./ring.js";

/** @typedef {import("../dom.js").Child} Child */

const NEARLY_FULL = 0.9;
const NUMERIC = new Set(["Slots", "Keys", "Size", "Uptime", "Took", "Reads/s", "Writes/s", "Read/s", "Written/s", "Largest value", "Refused writes", "Evicted keys",
  "Requests/s", "Queued", "Shards", "Primaries"]);

/**
 * On a phone, each row becomes a block whose cells show `data-label`.
 * @param {Record<string, Child>[]} rows
 * @param {string[]} ids
 */
export function table(rows, ids) {
  const align = (/** @type {string} */ column) => (NUMERIC.has(column) || column === "Action") && "number";
  const head = Object.keys(rows[0] ?? {}).map((column) => h("th", { scope: "col", class: align(column) }, column));
  const body = rows.map((row, index) => h("tr", { "data-id": ids[index] },
    ...Object.entries(row).map(([column, cell]) => h("td", { "data-label": column, class: align(column) }, cell))));
  return h("div", { class: "scroll" }, h("table", {}, h("thead", {}, h("tr", {}, ...head)), h("tbody", {}, ...body)));
}

/** @param {Child[]} items */
const chips = (items) => (items.length > 0 ? h("span", { class: "chips" }, ...items) : h("span", { class: "muted" }, "None"));

/** @param {ClusterReport} report @param {ShardReport} shard @param {string} name */
function isDamaged(report, shard, name) {
  const members = report.nodes.find((node) => node.name === name)?.status?.members ?? [];
  return members.some((member) => member.shard === shard.name && member.damage);
}

/** @param {ClusterReport} report @param {ShardReport} shard */
function shardState(report, shard) {
  if (!shard.served) return badge("bad", "Unavailable");
  if (isDamaged(report, shard, shard.primary)) return badge("bad", "Damaged");
  const locks = shard.transactions.locked.map(({ home, keys }) => badge("warning", `${counted(keys, "key")} locked by ${home}`));
  return chips([shard.writable ? badge("good", "Serving") : badge("warning", "Read-only"), ...locks]);
}

/** @param {ShardReport["replicas"][number]} replica @param {boolean} hasDamage */
function replicaBadge({ node, sync, lag_events: lag }, hasDamage) {
  if (lag === undefined) return badge("bad", `${node}: down`);
  if (hasDamage) return badge("bad", `${node}: damaged`);
  if (sync === "in_sync") return badge("good", `${node}: in sync`);
  return badge("warning", `${node}: ${sync === "behind" && lag > 0 ? `${number(lag)} behind` : sync}`);
}

/** @param {ClusterReport} report @param {ShardReport} shard */
function failoverButton(report, shard) {
  const candidates = shard.replicas.filter(({ node, sync }) => sync === "in_sync" && !isDamaged(report, shard, node));
  const isPossible = candidates.length > 0;
  return button("Fail over", () => failOver(shard, candidates), {
    class: "small",
    disabled: !isPossible,
    title: !isPossible && "No sound replica is in sync",
    "aria-label": `Fail over ${shard.name}`,
  });
}

/** @param {ClusterReport} report @param {boolean} isAdmin */
export function shardsCard(report, isAdmin) {
  const rows = report.shards.map((shard) => ({
    Shard: h("b", {}, h("i", { class: `swatch ${colorOf(report, shard.name)}` }), shard.name),
    State: shardState(report, shard),
    Primary: shard.primary,
    Replicas: chips(shard.replicas.map((replica) => replicaBadge(replica, isDamaged(report, shard, replica.node)))),
    Slots: number(shard.slot_count),
    Keys: shard.usage ? number(shard.usage.keys) : "–",
    Size: shard.usage ? size(shard.usage.bytes) : "–",
    ...(isAdmin && { Action: failoverButton(report, shard) }),
  }));
  const total = (/** @type {"commits" | "restarts"} */ count) => report.shards.reduce((sum, shard) => sum + shard.transactions[count], 0);
  const transactions = h("span", { class: "muted", id: "transactions" },
    `Transactions across shards: ${counted(total("commits"), "commit")}, ${counted(total("restarts"), "restart")}`);
  return card("Shards", transactions, table(rows, report.shards.map((shard) => shard.name)));
}

/** @param {ClusterReport} report @param {NodeReport} node */
function nodeState(report, { name, status }) {
  if (!status) return badge("bad", "Unreachable");
  if (status.disk?.failing) return badge("bad", "Failing disk");
  if (status.isolated) return badge("warning", "Isolated");
  if (report.leaving.includes(name)) return badge("info", "Leaving");
  return status.ready ? badge("good", "Ready") : badge("warning", "Not ready");
}

/** @param {ClusterReport} report @param {NodeReport} node */
function lastScrubs(report, { status }) {
  if (!status?.disk) return "–";
  return chips(status.members.filter((member) => !member.volatile).map(({ shard, damage, scrubbed_ms: time }) =>
    damage ? badge("bad", `${shard}: damaged`)
      : h("span", { class: "chip" }, `${shard}: ${time ? `${duration(report.time_ms - time)} ago` : "not yet"}`)));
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
    "Last scrub": lastScrubs(report, node),
    Version: node.status?.version ?? "–",
    Uptime: node.usage ? duration(node.usage.uptime_ms) : "–",
  }));
  const reached = report.keepers.filter((keeper) => keeper.reached_by > 0).length;
  const keepers = h("span", { class: "muted" }, `${reached} of ${counted(report.keepers.length, "keeper")} reachable`);
  return card("Nodes", keepers, table(rows, report.nodes.map((node) => node.name)));
}

/** @param {number} share From 0 to 1. @param {string} text */
function gauge(share, text, isFull = share > NEARLY_FULL) {
  return h("span", { class: "gauge" }, h("progress", { value: share, class: isFull && "full", "aria-hidden": "true" }), text);
}

/** @param {ClusterReport} report @param {ClusterReport | undefined} before */
export function resourcesCard(report, before) {
  const rows = report.nodes.map((node) => {
    const { usage, resources: disk } = node;
    const cpu = cpuShare(before?.nodes.find(({ name }) => name === node.name), node);
    return {
      Node: h("b", {}, node.name),
      Disk: !disk?.disk_bytes ? "–"
        : gauge(1 - disk.disk_free_bytes / disk.disk_bytes, `${size(disk.disk_free_bytes)} free of ${size(disk.disk_bytes)}`),
      Memory: !usage?.memory_budget_bytes ? "–"
        : gauge(usage.memory_used_bytes / usage.memory_budget_bytes, `${size(usage.memory_used_bytes)} of ${size(usage.memory_budget_bytes)}`),
      CPU: cpu === null ? "–" : gauge(cpu, `${Math.round(100 * cpu)}% of a core`),
    };
  });
  return card("Resources", null, table(rows, report.nodes.map((node) => node.name)));
}

/** @param {ClusterReport} report @param {ClusterReport | undefined} before */
export function threadsCard(report, before) {
  const percent = (/** @type {number | null} */ share) => (share === null ? "–" : gauge(share, `${Math.round(100 * Math.min(share, 1))}%`));
  const threads = report.nodes.flatMap((node) => (node.threads ?? []).map((thread, index) => ({ node, thread, index })));
  const rows = threads.map(({ node, thread, index }) => {
    const old = before?.nodes.find(({ name }) => name === node.name);
    const requests = threadRate(old, node, index, "requests");
    return {
      Node: h("b", {}, node.name),
      Thread: thread.name,
      Busy: percent(threadRate(old, node, index, "busy_ms")),
      CPU: percent(threadRate(old, node, index, "cpu_ms")),
      "Requests/s": requests === null ? "–" : number(Math.round(1000 * requests)),
      Queued: number(thread.queued_requests),
      Shards: number(thread.shards),
      Primaries: number(thread.primaries),
    };
  });
  return rows.length > 0 && card("Threads", null, table(rows, threads.map(({ node, thread }) => `${node.name}/${thread.name}`)));
}

/**
 * An evicting quota at its size is normal.
 * @param {ClusterReport} report
 */
export function quotasCard({ quotas }) {
  const prefixes = quotas.map((quota) => showKey(keyOfJson(quota.prefix, quota.prefix_b64)));
  const rows = quotas.map((quota, index) => {
    const isFull = quota.bytes - quota.evictable_bytes > NEARLY_FULL * quota.max_bytes;
    return {
      Prefix: prefixes[index] ? h("span", { class: "mono" }, prefixes[index]) : "All keys",
      State: quota.refusing ? badge("bad", "Refusing writes") : isFull ? badge("warning", "Nearly full")
        : quota.counted ? badge("good", "In force") : badge("info", "Counting"),
      Used: gauge(quota.bytes / quota.max_bytes, `${size(quota.bytes)} of ${size(quota.max_bytes)}`, isFull),
      Keys: number(quota.keys),
      "When full": quota.evicts ? "Evict" : "Refuse",
      "Refused writes": number(quota.refused_writes),
      "Evicted keys": number(quota.evicted_keys),
    };
  });
  return rows.length > 0 && card("Quotas", null, table(rows, prefixes));
}
