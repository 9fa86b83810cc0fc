// What a user with a write grant can do to a queue. Each command asks first.

import { ApiError, getJson, request, statusOf, sweep } from "../api.js";
import { percentEncode, showKey } from "../bytes.js";
import { chips } from "../cluster/tables.js";
import { confirmAction, toast } from "../dialog.js";
import { button, h } from "../dom.js";
import { capitalized, counted } from "../format.js";
import { countText } from "./counts.js";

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
    doubt: `The queue may or may not be ${isPausing ? "paused" : "resumed"}. It is safe to try again.`,
    run: () => request(isPausing ? "PUT" : "DELETE", queuePath("paused", queue)),
  });
  if (isDone) toast(`${showKey(queue)} is ${isPausing ? "paused" : "active"}.`);
}

/** @typedef {keyof typeof COMMANDS} Verb */
const COMMANDS = {
  Start: { route: "jobs", method: "POST", done: "started", effect: "will be ready at once, behind the jobs that are ready now." },
  Cancel: { route: "jobs", method: "DELETE", done: "cancelled", effect: "will be deleted, unless a worker takes it first. This cannot be undone." },
  Revive: { route: "dead", method: "POST", done: "revived", effect: "will be ready again, with no try used." },
  Drop: { route: "dead", method: "DELETE", done: "dropped", effect: "will be deleted without running. This cannot be undone." },
};
/** @type {Record<JobState, Verb[]>} */
const VERBS = { ready: ["Cancel"], held: [], delayed: ["Start", "Cancel"], dead: ["Revive", "Drop"] };

/** @param {Verb} verb */
const isDestructive = (verb) => COMMANDS[verb].method === "DELETE";

/** @param {Key} queue @param {Verb} verb @param {string} id */
async function changeJob(queue, verb, id) {
  const { route, method, done, effect } = COMMANDS[verb];
  let outcome = `The job was ${done}.`;
  let mayBeDone = false;

  /** @param {AbortSignal} closed */
  async function run(closed) {
    try {
      const path = queuePath(route, queue);
      await (route === "dead" ? sweepDeadJobs(path, method, { id, cursor: "00" }, closed, () => {}) : request(method, path, { id }, { isSearch: true }));
    } catch (error) {
      const status = statusOf(error);
      mayBeDone ||= status === 0 || status === 504;
      if (status !== 404) throw error;
      if (route === "dead") outcome = "The job was already revived or dropped.";
      else if (mayBeDone) throw new Error(`The job is gone. It is unknown whether it was ${done} by the earlier attempt.`);
      else throw new Error(`The job was not ${done}: it was already finished or cancelled.`);
    }
  }

  const isDone = await confirmAction({
    title: `${verb} this ${route === "dead" ? "dead job" : "job"} of ${showKey(queue)}?`,
    body: [h("p", {}, h("code", {}, id), ` ${effect}`)],
    verb: verb === "Cancel" ? "Cancel job" : verb,
    refusal: verb === "Cancel" ? "Keep job" : undefined,
    isDestructive: isDestructive(verb),
    doubt: `The job may or may not be ${done}. It is safe to try again.`,
    run,
  });
  if (isDone) toast(outcome);
}

/**
 * Without a cursor in `query`, the node would answer only at the end.
 * @param {string} path @param {string} method @param {Query} query @param {AbortSignal} closed @param {(soFar: number) => void} onProgress
 */
const sweepDeadJobs = (path, method, query, closed, onProgress) => sweep(method, path, query, method === "POST" ? "revived" : "deleted", closed, onProgress);

/**
 * Changes only the jobs that are dead when the dialog opens.
 * @param {Key} queue @param {Verb} verb
 */
async function changeDeadJobs(queue, verb) {
  const { method, done, effect } = COMMANDS[verb];
  const status = h("b", { role: "status" }, "Counting…");
  /** @type {string | undefined} */
  let cursor;
  let changed = 0;

  /** @param {AbortSignal} closed */
  async function prepare(closed) {
    // In this order, no job is changed that was not counted.
    cursor = /** @type {JobPage} */ (await getJson(queuePath("dead", queue), { reverse: "true", limit: "1", preview: "0" }, closed)).as_of;
    /** @type {QueueCounts} */
    const counts = await getJson(queuePath("queues", queue), {}, closed);
    status.textContent = `${countText(counts, "dead")} dead ${counts.dead === 1 ? "job" : "jobs"} ${effect}`;
    return counts.dead > 0;
  }

  /** @param {AbortSignal} closed */
  function run(closed) {
    const earlier = changed;
    return sweepDeadJobs(queuePath("dead", queue), method, { cursor }, closed, (soFar) => {
      changed = earlier + soFar;
      status.textContent = `${capitalized(done)} ${counted(changed, "job")} so far.`;
    });
  }

  const isDone = await confirmAction({
    title: `${verb} all dead jobs of ${showKey(queue)}?`,
    body: [h("p", {}, status), h("p", {}, "Jobs that die while this dialog is open stay as they are.")],
    verb,
    isDestructive: isDestructive(verb),
    doubt: `More jobs may have been ${done}. Try again for the rest.`,
    prepare,
    run,
  });
  if (isDone) toast(`${capitalized(done)} ${counted(changed, "job")}.`);
  else if (changed > 0) toast(`Stopped after at least ${counted(changed, "job")}.`);
}

/**
 * What can be done to jobs in this state, if anything. The result takes a job's id, or none for all dead jobs.
 * @param {Key} queue @param {JobState} state @param {() => void} onClosed
 */
export function jobButtons(queue, state, onClosed) {
  return VERBS[state].length > 0 && ((/** @type {string | undefined} */ id) => chips(VERBS[state].map((verb) =>
    button(id ? verb : `${verb} all`, () => (id ? changeJob(queue, verb, id) : changeDeadJobs(queue, verb)).then(onClosed),
      { class: isDestructive(verb) ? "small danger quiet" : "small", "aria-label": id && `${verb} ${id}` }))));
}
