// The tables of shards and quotas, and the parts that all tables share.

import { keyOfJson, showKey } from "../bytes.js";
import { badge, button, card, h, placeholder } from "../dom.js";
import { counted, number, size } from "../format.js";
import { failOver } from "./commands.js";
import { colorOf } from "./ring.js";

/** @typedef {import("../dom.js").Child} Child */

export const NEARLY_FULL = 0.9;
const NUMERIC = new Set(["Can lose", "Slots", "Keys", "Size", "Uptime", "Took", "Reads/s", "Writes/s", "Read/s", "Written/s", "Largest value", "Refused writes", "Evicted keys",
  "Requests/s", "Queued", "Shards", "Primaries", "Ready", "Held", "Delayed", "Dead", "Oldest job", "Hold left", "Try", "Tries"]);

/**
 * On a phone, each row becomes a block whose cells show `data-label`.
 * @param {Record<string, Child>[]} rows
 * @param {string[]} ids
 * @param {{column: string, linkTo: (column: string) => string}} [order] The column that the rows are sorted by, and the link that sorts by another.
 */
export function table(rows, ids, order) {
  const align = (/** @type {string} */ column) => (NUMERIC.has(column) || column === "Action") && "number";
  const head = Object.keys(rows[0] ?? {}).map((column) => h("th",
    { scope: "col", class: align(column), "aria-sort": column === order?.column && (NUMERIC.has(column) ? "descending" : "ascending") },
    order ? h("a", { href: order.linkTo(column), "aria-label": `Sort by ${column}` }, column) : column));
  const body = rows.map((row, index) => h("tr", { "data-id": ids[index] },
    ...Object.entries(row).map(([column, cell]) => h("td", { "data-label": column, class: align(column) }, cell))));
  return h("div", { class: order ? "sorted" : "scroll" }, h("table", {}, h("thead", {}, h("tr", {}, ...head)), h("tbody", {}, ...body)));
}

/** @param {Child[]} items */
export const chips = (items) => (items.length > 0 ? h("span", { class: "chips" }, ...items) : h("span", { class: "muted" }, "None"));

/**
 * @param {string[]} cursors Those that lead to the shown page.
 * @param {string | undefined} next
 * @param {(cursors: string[]) => void} turnTo
 */
export function pager(cursors, next, turnTo) {
  return chips([
    button("Previous", () => turnTo(cursors.slice(0, -1)), { class: "small", disabled: cursors.length === 0 }),
    button("Next", () => next && turnTo([...cursors, next]), { class: "small", disabled: !next }),
  ]);
}

/** @param {number} share From 0 to 1. @param {string} text */
export function gauge(share, text, isFull = share > NEARLY_FULL) {
  return h("span", { class: "lines gauge" }, text, h("progress", { value: share, class: isFull && "full", "aria-hidden": "true" }));
}

/** @param {ClusterReport} report @param {ShardReport} shard @param {string} name */
export function isDamaged(report, shard, name) {
  const members = report.nodes.find((node) => node.name === name)?.status?.members ?? [];
  return members.some((member) => member.shard === shard.name && member.damage);
}

/**
 * A dead node stays in the in-sync set while the keepers have no majority.
 * @param {ShardReport["replicas"][number]} replica
 */
export const isInSync = ({ sync, lag_events: lag }) => sync === "in_sync" && lag !== undefined;

/**
 * Whether the in-sync set may be out of date.
 * @param {ShardReport} shard
 */
export const isUnconfirmed = ({ writes_at_risk: risk = "no" }) => risk !== "no";

/** @param {ShardReport} shard */
function riskBadge({ writes_at_risk: risk }) {
  if (risk === "no") return badge("good", "No write is lost");
  return risk === "yes" ? badge("bad", "Writes may be lost") : badge("warning", "Unknown whether writes are lost");
}

/** @param {ClusterReport} report @param {ShardReport} shard */
function healingBadge(report, shard) {
  if (report.healing.blocked_shards.includes(shard.name)) return badge("bad", "Cannot heal");
  return report.healing.tasks.some((task) => task.subject === "copy" && task.shard === shard.name && task.state === "working") && badge("info", "Healing");
}

/** @param {ClusterReport} report @param {ShardReport} shard */
function shardState(report, shard) {
  if (!shard.served) return chips([badge("bad", "Unavailable"), riskBadge(shard)]);
  if (isDamaged(report, shard, shard.primary)) return badge("bad", "Damaged");
  const locks = shard.transactions.locked.map(({ home, keys }) => badge("warning", `${counted(keys, "key")} locked by ${home}`));
  return chips([shard.writable ? badge("good", "Serving") : badge("warning", "Read-only"), healingBadge(report, shard), ...locks]);
}

/** @param {ShardReport} shard @param {ShardReport["replicas"][number]} replica @param {boolean} hasDamage */
function replicaBadge(shard, { node: name, sync, lag_events: lag, stands_in_for: original }, hasDamage) {
  const node = original ? `${name} for ${original}` : name;
  if (lag === undefined) return badge("bad", `${node}: down`);
  if (hasDamage) return badge("bad", `${node}: damaged`);
  if (sync === "in_sync") return isUnconfirmed(shard) ? badge("warning", `${node}: was in sync`) : badge("good", `${node}: in sync`);
  return badge("warning", `${node}: ${sync === "behind" && lag > 0 ? `${number(lag)} behind` : sync}`);
}

/** @param {ClusterReport} report @param {ShardReport} shard */
function failoverButton(report, shard) {
  const candidates = shard.replicas.filter((replica) => isInSync(replica) && !isDamaged(report, shard, replica.node));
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
    Replicas: chips(shard.replicas.map((replica) => replicaBadge(shard, replica, isDamaged(report, shard, replica.node)))),
    "Can lose": counted(shard.can_lose.writes, "node"),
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

/**
 * An evicting quota at its size is normal.
 * @param {ClusterReport} report
 */
export function quotasCard({ quotas }) {
  const prefixes = quotas.map((quota) => showKey(keyOfJson(quota.prefix, quota.prefix_b64)));
  const rows = quotas.map((quota, index) => {
    const share = (quota.bytes - quota.evictable_bytes) / quota.max_bytes;
    return {
      Prefix: prefixes[index] ? h("span", { class: "mono" }, prefixes[index]) : "All keys",
      State: share >= 1 ? badge("bad", "Full") : quota.refusing ? badge("bad", "Refusing writes") : share > NEARLY_FULL ? badge("warning", "Nearly full")
        : quota.counted ? badge("good", "In force") : badge("info", "Counting"),
      Used: gauge(quota.bytes / quota.max_bytes, `${size(quota.bytes)} of ${size(quota.max_bytes)}`, share > NEARLY_FULL),
      Keys: number(quota.keys),
      "When full": quota.evicts ? "Evict" : "Refuse",
      "Refused writes": number(quota.refused_writes),
      "Evicted keys": number(quota.evicted_keys),
    };
  });
  return card("Quotas", null, rows.length > 0 ? table(rows, prefixes) : placeholder("There are no quotas. See distrikv quota --help."));
}
