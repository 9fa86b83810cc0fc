// What a user with a write grant can do to a queue. Each command asks first.

import { ApiError, request, statusOf, sweep } from "../api.js";
import { percentEncode, showKey } from "../bytes.js";
import { confirmAction, toast } from "../dialog.js";
import { h } from "../dom.js";
import { counted } from "../format.js";

/**
 * Throws for a name such as `a/../b` or `a//b`: a browser or proxy would rewrite the path into that of another queue.
 * @param {string} route @param {Key} name Of a queue, or of a folder with its slash.
 */
export function queuePath(route, name) {
  if (/(^|\/)\.\.?(\/|$)|(^|\/)\//.test(name)) throw new ApiError(400, "A browser cannot send this name safely. Use the command distrikv queue.");
  return `v1/${route}/${percentEncode(name)}`;
}

/** @param {Key} queue @param {boolean} isPausing */
export async function setPaused(queue, isPausing) {
  const verb = isPausing ? "Pause" : "Resume";
  const isDone = await confirmAction({
    title: `${verb} the queue ${showKey(queue)}?`,
    body: [h("p", {}, isPausing ? "Workers get no more jobs until you resume. They can finish those that they hold, and producers can add more."
      : "Workers get its jobs again.")],
    verb,
    run: () => request(isPausing ? "PUT" : "DELETE", queuePath("paused", queue)),
  });
  if (isDone) toast(`${showKey(queue)} is ${isPausing ? "paused" : "active"}.`);
}

/** @param {Key} queue @param {"Revive" | "Drop"} verb @param {string} [id] Without one, all dead jobs. */
export async function changeDeadJobs(queue, verb, id) {
  const [method, field, done, effect] = verb === "Drop" ? ["DELETE", "deleted", "Dropped", "will be deleted without running. This cannot be undone."]
    : ["POST", "revived", "Revived", "will be ready again, with no try used."];
  const status = h("p", { role: "status" });
  let changed = 0;

  /** @param {AbortSignal} closed */
  async function run(closed) {
    const earlier = changed;
    try {
      await sweep(method, queuePath("dead", queue), { id }, field, closed, (soFar) => {
        changed = earlier + soFar;
        status.textContent = `${done} ${counted(changed, "job")} so far.`;
      });
    } catch (error) {
      if (!id || statusOf(error) !== 404) throw error;
    }
  }

  const isDone = await confirmAction({
    title: `${verb} ${id ? "this dead job" : "all dead jobs"} of ${showKey(queue)}?`,
    body: [h("p", {}, id ? h("code", {}, id) : "Every dead job, also those on other pages,", ` ${effect}`), status],
    verb,
    isDestructive: verb === "Drop",
    run,
  });
  if (isDone) toast(id && changed === 0 ? "The job was already revived or dropped." : `${done} ${counted(changed, "job")}.`);
  else if (changed > 0) toast(`Stopped after at least ${counted(changed, "job")}.`);
}
