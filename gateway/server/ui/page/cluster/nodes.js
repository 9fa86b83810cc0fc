// The table of nodes, and the threads and scrubs of one node.

import { badge, card, h, placeholder } from "../dom.js";
import { counted, duration, number, size } from "../format.js";
import { nodeLink } from "../route.js";
import { cpuShare, threadRate } from "./rates.js";
import { colorOf } from "./ring.js";
import { chips, gauge, isDamaged, table } from "./tables.js";

/** @typedef {{node: NodeReport, old: NodeReport | undefined}} Reading A node in the latest report, and in the one before. */

/** @param {number | null} share */
const percent = (share) => (share === null ? "–" : gauge(share, `${Math.round(100 * Math.min(share, 1))}%`));

/** @param {ClusterReport} report @param {NodeReport} node */
function nodeState(report, { name, status }) {
  if (!status) return badge("bad", "Unreachable");
  if (status.disk?.failing) return badge("bad", "Failing disk");
  if (status.isolated) return badge("warning", "Isolated");
  if (report.sick.includes(name)) return badge("warning", "Sick");
  if (report.leaving.includes(name)) return badge("info", "Leaving");
  if (report.drained.includes(name)) return badge("info", "Drained");
  return status.ready ? badge("good", "Ready") : badge("warning", "Not ready");
}

/** @param {ClusterReport} report @param {NodeReport} node */
function identity(report, { name, zone, http }) {
  return h("span", { class: "lines" },
    h("span", { class: "chips" }, h("a", { href: nodeLink(name) }, h("b", {}, name)),
      report.keepers.some((keeper) => keeper.node === name) && h("span", { class: "tag" }, "keeper")),
    h("span", { class: "muted" }, zone ? `${http} · ${zone}` : http));
}

/** @param {ClusterReport} report @param {string} name */
const shardChip = (report, name) => h("span", { class: "chip" }, h("i", { class: `swatch ${colorOf(report, name)}` }), name);

/** @param {Reading} reading */
function busiestThread({ node, old }) {
  const shares = (node.threads ?? []).flatMap((_, index) => threadRate(old, node, index, "busy_ms") ?? []);
  return percent(shares.length === 0 ? null : Math.max(...shares));
}

/** @param {ClusterReport} report @param {Reading} reading */
function nodeRow(report, { node, old }) {
  const { name, usage, resources: disk } = node;
  const cpu = cpuShare(old, node);
  /** @param {(shard: ShardReport) => boolean} has */
  const shardsThat = (has) => chips(report.shards.filter(has).map((shard) =>
    isDamaged(report, shard, name) ? badge("bad", `${shard.name}: damaged`) : shardChip(report, shard.name)));
  return {
    Node: identity(report, node),
    State: nodeState(report, node),
    "Primary of": shardsThat((shard) => shard.primary === name),
    "Replica of": shardsThat((shard) => shard.replicas.some((replica) => replica.node === name)),
    Disk: !disk?.disk_bytes ? "–"
      : gauge(1 - disk.disk_free_bytes / disk.disk_bytes, `${size(disk.disk_free_bytes)} free of ${size(disk.disk_bytes)}`),
    Memory: !usage?.memory_budget_bytes ? "–"
      : gauge(usage.memory_used_bytes / usage.memory_budget_bytes, `${size(usage.memory_used_bytes)} of ${size(usage.memory_budget_bytes)}`),
    CPU: cpu === null ? "–" : gauge(cpu, `${Math.round(100 * cpu)}% of a core`),
    "Busiest thread": busiestThread({ node, old }),
    Version: node.status?.version ?? "–",
    Uptime: usage ? duration(usage.uptime_ms) : "–",
  };
}

/** @param {ClusterReport} report @param {Reading[]} readings */
function nodeTable(report, readings) {
  return table(readings.map((reading) => nodeRow(report, reading)), readings.map(({ node }) => node.name));
}

/** @param {ClusterReport} report @param {NodeReport} node */
function scrubsCard(report, { status }) {
  const members = status?.disk ? status.members.filter((member) => !member.volatile) : [];
  const rows = members.map(({ shard, damage, scrubbed_ms: time }) => ({
    Shard: shardChip(report, shard),
    "Last scrub": damage ? badge("bad", "Damaged") : time ? `${duration(report.time_ms - time)} ago` : "Not yet",
  }));
  return rows.length > 0 && card("Scrubs", null, table(rows, members.map((member) => member.shard)));
}

/** @param {Reading} reading */
function threadsCard({ node, old }) {
  const threads = node.threads ?? [];
  const rows = threads.map((thread, index) => {
    const requests = threadRate(old, node, index, "requests");
    return {
      Thread: h("b", {}, thread.name),
      Busy: percent(threadRate(old, node, index, "busy_ms")),
      CPU: percent(threadRate(old, node, index, "cpu_ms")),
      "Requests/s": requests === null ? "–" : number(Math.round(1000 * requests)),
      Queued: number(thread.queued_requests),
      Shards: number(thread.shards),
      Primaries: number(thread.primaries),
    };
  });
  return rows.length > 0 && card("Threads", null, table(rows, threads.map((thread) => thread.name)));
}

/**
 * All nodes, or the one named `chosen` with its threads and scrubs.
 * @param {ClusterReport} report @param {ClusterReport | undefined} before @param {string | undefined} chosen
 */
export function nodeCards(report, before, chosen) {
  const readings = report.nodes.map((node) => ({ node, old: before?.nodes.find(({ name }) => name === node.name) }));
  if (chosen === undefined) {
    const reached = report.keepers.filter((keeper) => keeper.reached_by > 0).length;
    const keepers = h("span", { class: "muted" }, `${reached} of ${counted(report.keepers.length, "keeper")} reachable`);
    return [card("Nodes", keepers, nodeTable(report, readings))];
  }
  const back = h("a", { href: "#/cluster/nodes" }, "All nodes");
  const reading = readings.find(({ node }) => node.name === chosen);
  if (!reading) return [card("Node", back, placeholder(`The cluster has no node ${chosen}.`))];
  return [card("Node", back, nodeTable(report, [reading])), threadsCard(reading), scrubsCard(report, reading.node)];
}
