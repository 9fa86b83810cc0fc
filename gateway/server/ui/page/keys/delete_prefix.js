// Deletes all keys with a prefix, after showing how many there are.

import { showKey } from "../bytes.js";
import { confirmAction, toast } from "../dialog.js";
import { h } from "../dom.js";
import { counted } from "../format.js";
import { listKeys, sweepPrefix } from "./store.js";

const EXAMPLES = 5;

/**
 * Resolves when the dialog closes. Some keys may be gone even if it was closed early.
 * @param {Key} prefix Not empty.
 */
export async function deletePrefix(prefix) {
  const status = h("b", { role: "status" }, "Counting…");
  const examples = h("pre", { hidden: true });
  let deleted = 0;

  /** @param {AbortSignal} closed */
  async function prepare(closed) {
    const { entries } = await listKeys({ prefix, limit: EXAMPLES }, closed);
    const count = await sweepPrefix("count", prefix, closed, (soFar) => (status.textContent = `Counting… ${counted(soFar, "key")}`));
    examples.textContent = entries.map((entry) => showKey(entry.key)).join("\n") + (count > entries.length ? "\n…" : "");
    examples.hidden = count === 0;
    status.textContent = `${counted(count, "key")} will be deleted.`;
    return count > 0;
  }

  /** @param {AbortSignal} closed */
  function run(closed) {
    const earlier = deleted;
    status.textContent = "Deleting…";
    return sweepPrefix("deleted", prefix, closed, (soFar) => {
      deleted = earlier + soFar;
      status.textContent = `Deleted ${counted(deleted, "key")} so far.`;
    });
  }

  const isDone = await confirmAction({
    title: "Delete keys by prefix?",
    body: [
      h("p", {}, "This deletes every key that starts with ", h("code", {}, showKey(prefix)), ", including any that are written meanwhile. It cannot be undone."),
      h("p", {}, status),
      examples,
    ],
    verb: "Delete keys",
    isDestructive: true,
    prepare,
    run,
  });
  if (isDone) toast(`Deleted ${counted(deleted, "key")}.`);
  else if (deleted > 0) toast(`Stopped after at least ${counted(deleted, "key")}.`);
}
