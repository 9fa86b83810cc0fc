// Deletes all keys with a prefix, after showing how many there are. Queues are left alone.
// A range delete would take a queue that the prefix names, so the keys are listed, and then deleted by name.

import { showKey } from "../bytes.js";
import { confirmAction, toast } from "../dialog.js";
import { banner, h, patch } from "../dom.js";
import { counted } from "../format.js";
import { baseOf } from "./queue_keys.js";
import { deleteKeys, keysBesideQueues } from "./store.js";

const EXAMPLES = 5;

/** @param {Key[]} names At least one. */
function sparedQueues(names) {
  return banner("info", `This prefix covers ${counted(names.length, "queue")}, whose jobs stay:`, h("pre", {}, names.map(showKey).join("\n")),
    "To delete a queue, give ", h("code", {}, "distrikv del-all"), " its prefix, such as ", h("code", {}, showKey(baseOf(names[0]))), ".");
}

/**
 * Resolves when the dialog closes. Some keys may be gone even if it was closed early.
 * @param {Key} prefix Not empty.
 */
export async function deletePrefix(prefix) {
  const status = h("b", { role: "status" }, "Counting…");
  const examples = h("pre", { hidden: true });
  const spared = h("div");
  let deleted = 0;

  /** @param {AbortSignal} closed */
  async function prepare(closed) {
    /** @type {Set<Key>} */
    const names = new Set();
    /** @type {Key[]} */
    let first = [];
    let count = 0;
    for await (const { keys, queues } of keysBesideQueues(prefix, closed)) {
      for (const name of queues) names.add(name);
      first = [...first, ...keys].slice(0, EXAMPLES);
      count += keys.length;
      status.textContent = `Counting… ${counted(count, "key")}`;
    }
    patch(spared, names.size > 0 && sparedQueues([...names]));
    examples.textContent = first.map(showKey).join("\n") + (count > first.length ? "\n…" : "");
    examples.hidden = count === 0;
    status.textContent = `${counted(count, "key")} will be deleted.`;
    return count > 0;
  }

  /** @param {AbortSignal} closed */
  async function run(closed) {
    status.textContent = "Deleting…";
    for await (const { keys } of keysBesideQueues(prefix, closed)) {
      const { count, failure } = await deleteKeys(keys, closed);
      deleted += count;
      status.textContent = `Deleted ${counted(deleted, "key")} so far.`;
      if (failure) throw failure;
    }
  }

  const isDone = await confirmAction({
    title: "Delete keys by prefix?",
    body: [
      h("p", {}, "This deletes every key that starts with ", h("code", {}, showKey(prefix)), ", including any that are written meanwhile, but no queue. It cannot be undone."),
      h("p", {}, status),
      examples,
      spared,
    ],
    verb: "Delete keys",
    isDestructive: true,
    doubt: "More keys may have been deleted. Try again to delete the rest.",
    prepare,
    run,
  });
  if (isDone) toast(`Deleted ${counted(deleted, "key")}.`);
  else if (deleted > 0) toast(`Stopped after at least ${counted(deleted, "key")}.`);
}
