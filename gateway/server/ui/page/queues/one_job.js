// The job that the user has asked for by its id. The node searches the whole queue for it, so the card has its time, and does not refresh itself.

import { messageOf, request, statusOf } from "../api.js";
import { showKey } from "../bytes.js";
import { badge, banner, button, card, h, patch, placeholder } from "../dom.js";
import { capitalized, clock } from "../format.js";
import { jobButtons, queuePath } from "./commands.js";
import { jobsTable, PREVIEW_BYTES } from "./jobs.js";

/** @typedef {{queue: Key, id: string, mayWrite: boolean, closeLink: string}} WantedJob */

/** @type {Record<JobState, import("../dom.js").Tone>} */
const TONES = { ready: "info", held: "good", delayed: "warning", dead: "bad" };

/**
 * Undefined if the queue has no such job.
 * @param {WantedJob} wanted @param {AbortSignal} signal @returns {Promise<FoundJob | undefined>}
 */
async function findJob({ queue, id }, signal) {
  if (!/^[0-9a-f]{24}$/.test(id)) throw new Error(`This is not a job's ID, which has 24 hex digits: ${showKey(id)}`);
  try {
    return await (await request("GET", queuePath("jobs", queue), { id, preview: PREVIEW_BYTES }, { signal, isSearch: true })).json();
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw error;
  }
}

export class OneJob {
  element = h("div", { id: "one-job" });
  #searching = new AbortController();
  #onChange;

  /** @param {() => void} onChange Called after each command. */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {WantedJob} [wanted] Without one, the card is hidden. */
  async show(wanted) {
    this.#searching.abort();
    if (!wanted) return patch(this.element);
    const { signal } = (this.#searching = new AbortController());
    this.#draw(wanted, [], placeholder("Searching…"));
    try {
      const job = await findJob(wanted, signal);
      const time = h("span", { class: "muted" }, `at ${clock(Date.now())}`);
      if (!job) return this.#draw(wanted, [time], placeholder("This queue has no job with this ID. A job that was finished or cancelled leaves no record."));
      const buttons = wanted.mayWrite && jobButtons(wanted.queue, job.state, this.#onChange);
      this.#draw(wanted, [badge(TONES[job.state], capitalized(job.state)), time], jobsTable([job], job.state, buttons),
        wanted.mayWrite && job.state === "held" && banner("info", "A worker holds this job, so it cannot be cancelled."));
    } catch (error) {
      if (!signal.aborted) this.#draw(wanted, [], banner("bad", messageOf(error)));
    }
  }

  /** @param {WantedJob} wanted @param {HTMLElement[]} status @param {import("../dom.js").Child[]} content */
  #draw(wanted, status, ...content) {
    patch(this.element, card("Job by ID", h("span", { class: "chips" }, ...status,
      button("Refresh", () => this.show(wanted), { class: "small" }), h("a", { class: "button small", href: wanted.closeLink }, "Close")), ...content));
  }
}
