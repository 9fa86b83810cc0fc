// Turns the counters of two cluster reports into rates and latency percentiles.

/**
 * @typedef {object} Sample Null: not known.
 * @property {number} timeMs
 * @property {number | null} reads Per second, like `writes` and `errors`.
 * @property {number | null} writes
 * @property {number | null} errors
 * @property {number | null} p50 Milliseconds, like `p99`.
 * @property {number | null} p99
 * @property {number | null} lag The most events that a reachable replica is behind.
 */

/**
 * Interpolates within a bucket, as Prometheus' histogram_quantile does.
 * @param {number} quantile @param {number[]} counts @param {number[]} boundsUs
 */
function percentileMs(quantile, counts, boundsUs) {
  let rank = quantile * counts.reduce((sum, count) => sum + count, 0);
  if (rank === 0) return null;
  for (const [index, upper] of boundsUs.entries()) {
    const lower = boundsUs[index - 1] ?? 0;
    if (rank <= counts[index]) return (lower + ((upper - lower) * rank) / counts[index]) / 1000;
    rank -= counts[index];
  }
  return boundsUs[boundsUs.length - 1] / 1000;
}

/**
 * The nodes that answered both times, without a restart in between.
 * @param {ClusterReport} before
 * @param {ClusterReport} after
 */
function comparable(before, after) {
  return after.nodes.flatMap(({ name, usage: now }) => {
    const old = before.nodes.find((node) => node.name === name)?.usage;
    const isSameRun = old && now && now.uptime_ms > old.uptime_ms && now.reads >= old.reads && now.writes >= old.writes;
    return isSameRun ? [{ old, now }] : [];
  });
}

/** @param {ClusterReport} before @param {ClusterReport} after @returns {Sample} */
export function sampleOf(before, after) {
  const nodes = comparable(before, after);
  /** @param {(old: NodeUsage, now: NodeUsage) => number} term */
  const sum = (term) => nodes.reduce((total, { old, now }) => total + term(old, now), 0);
  /** @param {"reads" | "writes" | "errors"} counter */
  const rate = (counter) =>
    nodes.length === 0 ? null : sum((old, now) => (1000 * (now[counter] - old[counter])) / (now.uptime_ms - old.uptime_ms));
  const buckets = nodes[0]?.now.latency_counts ?? [];
  const bounds = nodes[0]?.now.latency_bounds_us ?? [];
  const counts = buckets.map((_, index) => sum((old, now) => now.latency_counts[index] - old.latency_counts[index]));
  const lags = after.shards.flatMap((shard) => shard.replicas.flatMap((replica) => replica.lag_events ?? []));
  return {
    timeMs: after.time_ms,
    reads: rate("reads"),
    writes: rate("writes"),
    errors: rate("errors"),
    p50: percentileMs(0.5, counts, bounds),
    p99: percentileMs(0.99, counts, bounds),
    lag: lags.length === 0 ? null : Math.max(...lags),
  };
}

/**
 * A node's CPU time between two reports, in cores. Null if one lacks it, or the node has restarted.
 * @param {NodeReport | undefined} before @param {NodeReport} after
 */
export function cpuShare(before, after) {
  if (!before?.usage || !before.resources || !after.usage || !after.resources) return null;
  const elapsed = after.usage.uptime_ms - before.usage.uptime_ms;
  const used = after.resources.cpu_ms - before.resources.cpu_ms;
  return elapsed > 0 && used >= 0 ? used / elapsed : null;
}

/**
 * How much a thread's counter has grown per millisecond. Null if a report lacks it, or the node has restarted.
 * @param {NodeReport | undefined} before @param {NodeReport} after
 * @param {number} index @param {"cpu_ms" | "busy_ms" | "requests"} counter
 */
export function threadRate(before, after, index, counter) {
  const [old, now] = [before?.threads?.[index], after.threads?.[index]];
  if (!old || !now || !before?.usage || !after.usage) return null;
  const elapsed = after.usage.uptime_ms - before.usage.uptime_ms;
  return elapsed > 0 && now[counter] >= old[counter] ? (now[counter] - old[counter]) / elapsed : null;
}
