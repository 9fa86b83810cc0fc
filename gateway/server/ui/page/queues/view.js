// The queues view: the queues below a folder, or one queue and a page of its jobs. It refreshes while it is visible.

import { getJson, messageOf, statusOf } from "../api.js";
import { parseKey, queryOf, showKey } from "../bytes.js";
import { LiveChart } from "../cluster/charts.js";
import { chips, pager } from "../cluster/tables.js";
import { banner, button, card, h, input, patch, placeholder } from "../dom.js";
import { clock, counted } from "../format.js";
import { baseOf } from "../keys/queue_keys.js";
import { isGranted } from "../keys/store.js";
import { Polled } from "../poll.js";
import { queueLink } from "../route.js";
import { changeDeadJobs, queuePath, setPaused } from "./commands.js";
import { countTiles, marks, queuesTable } from "./counts.js";
import { jobsTable } from "./jobs.js";

const QUEUE_POLL_MS = 2000;
/** A long list costs the node seconds. */
const LIST_POLL_MS = 5000;
const PAGE_SIZE = "25";
const PREVIEW_BYTES = "4096";
/** @type {[JobState, string, string][]} With their titles and colors. The first is the default tab. */
const STATES = [["ready", "Ready", "c0"], ["held", "Held", "c1"], ["delayed", "Delayed", "c2"], ["dead", "Dead", "bad"]];

/**
 * A refused name is no outage, and no retry helps.
 * @param {unknown} error
 */
function showRefusal(error) {
  if (statusOf(error) !== 400) throw error;
  return [banner("bad", messageOf(error))];
}

/** @implements {View} */
export class QueuesView {
  #title = h("h1");
  #folderField = input({ name: "folder", class: "mono", placeholder: "Folder, such as shop/", "aria-label": "Folder" });
  #search = h("form", { class: "search", role: "search" }, this.#folderField, h("button", {}, "Browse"));
  #chart = new LiveChart("Backlog", "jobs", STATES.map(([field, label, color]) => ({ field, label, color })), { precision: 0, gapMs: 4 * LIST_POLL_MS });
  #content = new Polled();
  element = h("div", { class: "stack queues" }, h("div", { class: "heading" }, this.#title, this.#search), this.#content.element);

  #account;
  /** @type {Key} */
  #folder = "";
  /** @type {Key | undefined} */
  #queue;
  /** @type {JobState} */
  #state = "ready";
  /** @type {string[]} The cursors that lead to the shown page of jobs. */
  #cursors = [];

  /** @param {Account} account */
  constructor(account) {
    this.#account = account;
    this.#clear();
    this.#search.onsubmit = (event) => {
      event.preventDefault();
      location.hash = `#/queues?${queryOf({ prefix: parseKey(this.#folderField.value) })}`;
    };
  }

  /** @param {import("../route.js").Route} route */
  show({ prefix, queue, tab }) {
    document.title = "Queues · distri-kv";
    const folder = prefix.replace(/[^/]$/, "$&/");
    if (folder !== this.#folder || queue !== this.#queue) this.#clear();
    [this.#folder, this.#queue] = [folder, queue];
    [this.#state] = STATES.find(([state]) => state === tab) ?? STATES[0];
    this.#folderField.value = showKey(folder);
    this.#search.hidden = !!queue;
    patch(this.#title, ...(queue ? [h("a", { href: "#/queues" }, "Queues"), ` › ${showKey(queue)}`] : ["Queues"]));
    this.#load([]);
  }

  hide() {
    this.#content.stop();
  }

  wouldDiscard() {
    return false;
  }

  #clear() {
    this.#content.clear("Loading…");
    this.#chart.clear();
  }

  /** @param {string[]} cursors */
  #load(cursors) {
    this.#cursors = cursors;
    const queue = this.#queue;
    if (queue) this.#content.start(QUEUE_POLL_MS, (stopped) => this.#oneQueue(queue, stopped).catch(showRefusal));
    else this.#content.start(LIST_POLL_MS, (stopped) => this.#allQueues(stopped).catch(showRefusal));
  }

  /** @param {QueueCounts[]} queues @param {boolean} isPartial */
  #plot(queues, isPartial) {
    const sums = STATES.map(([state]) => [state, queues.reduce((sum, queue) => sum + queue[state], 0)]);
    this.#chart.add({ timeMs: Date.now(), ...Object.fromEntries(sums) }, isPartial || queues.some(({ capped }) => capped));
  }

  /** @param {AbortSignal} stopped */
  async #allQueues(stopped) {
    /** @type {QueueList} */
    const { queues, incomplete } = await getJson(queuePath("queues", this.#folder), {}, stopped);
    this.#plot(queues, !!incomplete);
    const where = this.#folder && ` in the folder ${showKey(this.#folder)}`;
    const none = incomplete ? "No queue was found so far."
      : this.#account.role === "user" ? `Your grants cover no queue${where} that has jobs.` : `No queue${where} has jobs.`;
    const namesake = this.#folder.slice(0, -1);
    return [
      incomplete && banner("warning", h("b", {}, "This list may lack queues. "), messageOf(incomplete)),
      queues.length > 0 && this.#chart.element,
      card("Queues", h("span", { class: "muted" }, `${counted(queues.length, "queue")} at ${clock(Date.now())}`),
        queues.length > 0 ? queuesTable(queues, (name) => isGranted(this.#account, "read", baseOf(name))) : placeholder(none)),
      queues.length === 0 && !incomplete && !!namesake && isGranted(this.#account, "read", baseOf(namesake))
        && h("p", {}, "Did you mean the queue ", h("a", { href: queueLink(namesake, "") }, showKey(namesake)), "?"),
    ];
  }

  /** @param {Key} queue @param {AbortSignal} stopped */
  async #oneQueue(queue, stopped) {
    if (!isGranted(this.#account, "read", baseOf(queue))) return [placeholder("You have no grant for the jobs of this queue.")];
    const isDead = this.#state === "dead";
    const query = { state: isDead ? undefined : this.#state, limit: PAGE_SIZE, preview: PREVIEW_BYTES, cursor: this.#cursors.at(-1) };
    /** @type {[QueueCounts, JobPage]} */
    const [counts, page] = await Promise.all([
      getJson(queuePath("queues", queue), {}, stopped),
      getJson(queuePath(isDead ? "dead" : "jobs", queue), query, stopped),
    ]);
    this.#plot([counts], false);
    const mayWrite = isGranted(this.#account, "write", baseOf(queue));
    return [
      h("div", { class: "bar", id: "queue-state" }, marks(counts),
        mayWrite && button(counts.paused ? "Resume" : "Pause", () => this.#reloadAfter(setPaused(queue, !counts.paused)))),
      countTiles(counts),
      this.#chart.element,
      h("nav", { class: "tabs", "aria-label": "Jobs" },
        ...STATES.map(([state, title]) => h("a", { href: queueLink(queue, state), "aria-current": state === this.#state && "page" }, title))),
      this.#jobsCard(queue, page, isDead && mayWrite),
    ];
  }

  /** @param {Key} queue @param {JobPage} page @param {boolean} hasActions */
  #jobsCard(queue, { items, cursor }, hasActions) {
    const actions = (/** @type {string | undefined} */ id) => chips(/** @type {const} */ (["Revive", "Drop"]).map((verb) =>
      button(id ? verb : `${verb} all`, () => this.#reloadAfter(changeDeadJobs(queue, verb, id)),
        { class: verb === "Drop" ? "small danger quiet" : "small", "aria-label": id && `${verb} ${id}` })));
    const isPaged = this.#cursors.length > 0 || !!cursor;
    const tools = h("span", { class: "chips" }, hasActions && items.length > 0 && actions(undefined),
      isPaged && pager(this.#cursors, cursor, (cursors) => this.#load(cursors)));
    return card(this.#state === "ready" ? "Next jobs" : "Jobs", tools,
      items.length > 0 ? jobsTable(items, this.#state, hasActions && (({ id }) => actions(id)))
        : placeholder(isPaged ? `There are no ${this.#state} jobs on this page.` : `There are no ${this.#state} jobs.`));
  }

  /** @param {Promise<void>} command */
  async #reloadAfter(command) {
    await command;
    if (this.element.isConnected) this.#load(this.#cursors);
  }
}
