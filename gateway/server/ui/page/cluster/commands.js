// What an admin can do to the cluster. Each command asks first.

import {ApiError, request, sleep} from '../api.js';
import { confirmAction, toast } from "../dialog.js";
import { field, h } from "../dom.js";

/** @param {ShardReport} shard @param {ShardReport["replicas"]} candidates */
export async function failOver(shard, candidates) {
  const target = h("select", {}, ...candidates.map((replica) => h("option", {}, replica.node)));
  const isDone = await confirmAction({
    title: `Fail over shard ${shard.name}?`,
    body: [
      h("p", {}, `The primary ${shard.primary} becomes a replica. Requests to the shard pause briefly. No write is lost.`),
      field("New primary", target),
    ],
    verb: "Fail over",
    run: () => request("POST", `v1/failover/${encodeURIComponent(shard.name)}`, { to: target.value }),
  });
  if (isDone) toast(`${target.value} is now the primary of ${shard.name}.`);
}

/**
 * A cluster change must be repeated until it is complete.
 * @param {"pause" | "resume"} flag
 * @param {AbortSignal} closed
 */
async function changeRebalance(flag, closed) {
  for (;;) {
    try {
      return await request("POST", "v1/rebalance", { [flag]: "true" }, { signal: closed });
    } catch (error) {
      if (!(error instanceof ApiError && error.isInProgress)) throw error;
      await sleep(250);
    }
  }
}

export async function pauseRebalance() {
  const isDone = await confirmAction({
    title: "Pause the rebalance?",
    body: [h("p", {}, "No slots move until you resume. All keys stay available.")],
    verb: "Pause",
    run: (closed) => changeRebalance("pause", closed),
  });
  if (isDone) toast("The rebalance is paused.");
}

export async function resumeRebalance() {
  const isDone = await confirmAction({
    title: "Resume the rebalance?",
    body: [h("p", {}, "Slots move at normal speed. An earlier rate limit no longer applies.")],
    verb: "Resume",
    run: (closed) => changeRebalance("resume", closed),
  });
  if (isDone) toast("The rebalance continues.");
}
