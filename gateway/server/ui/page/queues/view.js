// The queues view: the queues that match a search, or one queue and a page of its jobs. It refreshes while it is visible.

import { getJson, messageOf, statusOf } from "../api.js";
import { keyOfJson, parseKey, showKey } from "../bytes.js";
import { LiveChart } from "../cluster/charts.js";
import { pager } from "../cluster/tables.js";
import { badge, banner, button, card, h, input, patch, placeholder } from "../dom.js";
import { clock, counted, number } from "../format.js";
import { baseOf } from "../keys/queue_keys.js";
import { isGranted } from "../keys/store.js";
import { Polled } from "../poll.js";
import { queueLink, queuesLink } from "../route.js";
import { jobButtons, queuePath, setPaused } from "./commands.js";
import { countTiles, isLate, marks, queuesTable } from "./counts.js";
import { jobsTable, PREVIEW_BYTES } from "./jobs.js";
import { OneJob } from "./one_job.js";

const QUEUE_POLL_MS = 2000;
/** A long list costs the node seconds. */
const LIST_POLL_MS = 5000;
const PAGE_SIZE = "25";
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

/**
 * Up to its last slash, a search names a folder, which is all that the node has to list. The rest may be anywhere in a name below it.
 * @param {Key} search
 */
function parseSearch(search) {
  const folder = search.slice(0, search.lastIndexOf("/") + 1);
  const rest = (/** @type {Key} */ name) => showKey(name.slice(folder.length)).toLowerCase();
  return { folder, matches: (/** @type {ListedQueue} */ { name }) => rest(keyOfJson(name, undefined)).includes(rest(search)) };
}

/** @param {HTMLElement} field @param {string} verb @param {() => void} submit */
function searchForm(field, verb, submit) {
  return h("form", { class: "search", role: "search", onsubmit: (event) => (event.preventDefault(), submit()) }, field, h("button", {}, verb));
}

/** @implements {View} */
export class QueuesView {
  #title = h("h1");
  #searchField = input({ name: "search", class: "mono", placeholder: "Part of a name, or a folder such as shop/", "aria-label": "Queue" });
  #searchForm = searchForm(this.#searchField, "Search", () => this.#go(queuesLink(parseKey(this.#searchField.value.trim()), this.#sort)));
  #idField = input({ name: "job", class: "mono", placeholder: "Job ID", "aria-label": "Job ID" });
  #idForm = searchForm(this.#idField, "Find",
    () => this.#go(queueLink(this.#queue ?? "", this.#state, parseKey(this.#idField.value.trim().toLowerCase()) || undefined)));
  #oneJob = new OneJob(() => this.#reload());
  #chart = new LiveChart("Backlog", "jobs", STATES.map(([field, label, color]) => ({ field, label, color })), { precision: 0, gapMs: 4 * LIST_POLL_MS });
  #content = new Polled();
  element = h("div", { class: "stack queues" },
    h("div", { class: "heading" }, this.#title, this.#searchForm, this.#idForm), this.#oneJob.element, this.#content.element);

  #account;
  /** @type {Key} */
  #search = "";
  /** @type {string | undefined} */
  #sort;
  /** @type {Key | undefined} */
  #queue;
  /** @type {JobState} */
  #state = "ready";
  /** @type {string | undefined} */
  #jobId;
  /** @type {string[]} The cursors that lead to the shown page of jobs. */
  #cursors = [];

  /** @param {Account} account */
  constructor(account) {
    this.#account = account;
    this.#clear();
  }

  /** @param {import("../route.js").Route} route @param {string[]} cursors */
  show({ prefix, sort, queue, tab, job }, cursors = []) {
    document.title = "Queues · distri-kv";
    if (prefix !== this.#search || queue !== this.#queue) this.#clear();
    if (sort !== this.#sort) scrollTo(0, 0);
    [this.#search, this.#sort, this.#queue, this.#jobId] = [prefix, sort, queue, job];
    [this.#state] = STATES.find(([state]) => state === tab) ?? STATES[0];
    this.#searchField.value = showKey(prefix);
    this.#idField.value = showKey(job ?? "");
    this.#searchForm.hidden = !!queue;
    this.#idForm.hidden = !queue || !this.#may("read", queue);
    patch(this.#title, ...(queue ? [h("a", { href: "#/queues" }, "Queues"), ` › ${showKey(queue)}`] : ["Queues"]));
    this.#cursors = cursors;
    this.#reload();
  }

  page() {
    return this.#cursors;
  }

  hide() {
    this.#content.stop();
    this.#oneJob.show();
  }

  wouldDiscard() {
    return false;
  }

  #clear() {
    this.#content.clear("Loading…");
    this.#chart.clear();
    scrollTo(0, 0);
  }

  /** @param {"read" | "write"} access @param {Key} queue */
  #may(access, queue) {
    return isGranted(this.#account, access, baseOf(queue));
  }

  /** @param {string} link */
  #go(link) {
    if (link === location.hash) this.#reload();
    else location.hash = link;
  }

  #reload() {
    if (!this.element.isConnected) return;
    const [queue, id] = [this.#queue, this.#jobId];
    this.#oneJob.show(queue && id && this.#may("read", queue)
      ? { queue, id, mayWrite: this.#may("write", queue), closeLink: queueLink(queue, this.#state) } : undefined);
    this.#load(this.#cursors);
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
    const { folder, matches } = parseSearch(this.#search);
    /** @type {QueueList} */
    const { queues: all, incomplete } = await getJson(queuePath("queues", folder), {}, stopped);
    const queues = all.filter(matches);
    this.#plot(queues, !!incomplete);
    const which = this.#search === folder ? folder && ` in the folder ${showKey(folder)}` : ` matching ${showKey(this.#search)}`;
    const none = incomplete ? "No queue was found so far."
      : this.#account.role === "user" ? `Your grants cover no queue${which} that has jobs.` : `No queue${which} has jobs.`;
    const late = queues.filter(isLate).length;
    const summary = h("span", { class: "chips muted" }, late > 0 && badge("bad", `${number(late)} late`), `${counted(queues.length, "queue")} at ${clock(Date.now())}`);
    return [
      incomplete && banner("warning", h("b", {}, "This list may lack queues. "), messageOf(incomplete)),
      queues.length > 0 && this.#chart.element,
      card("Queues", summary, queues.length === 0 ? placeholder(none)
        : queuesTable(queues, (name) => this.#may("read", name), this.#sort, (column) => queuesLink(this.#search, column))),
    ];
  }

  /** @param {Key} queue @param {AbortSignal} stopped */
  async #oneQueue(queue, stopped) {
    if (!this.#may("read", queue)) return [placeholder("You have no grant for the jobs of this queue.")];
    const isDead = this.#state === "dead";
    const query = { ...(isDead ? { reverse: "true" } : { state: this.#state }), limit: PAGE_SIZE, preview: PREVIEW_BYTES, cursor: this.#cursors.at(-1) };
    /** @type {[QueueCounts, JobPage]} */
    const [counts, page] = await Promise.all([
      getJson(queuePath("queues", queue), {}, stopped),
      getJson(queuePath(isDead ? "dead" : "jobs", queue), query, stopped),
    ]);
    this.#plot([counts], false);
    const mayWrite = this.#may("write", queue);
    return [
      h("div", { class: "bar", id: "queue-state" }, marks(counts),
        mayWrite && button(counts.paused ? "Resume" : "Pause", () => setPaused(queue, !counts.paused).then(() => this.#reload()))),
      countTiles(counts),
      this.#chart.element,
      h("nav", { class: "tabs", "aria-label": "Jobs" },
        ...STATES.map(([state, title]) => h("a", { href: queueLink(queue, state), "aria-current": state === this.#state && "page" }, title))),
      this.#jobsCard(queue, page, mayWrite),
    ];
  }

  /** @param {Key} queue @param {JobPage} page @param {boolean} mayWrite */
  #jobsCard(queue, { items, cursor }, mayWrite) {
    const state = this.#state;
    const buttons = mayWrite && jobButtons(queue, state, () => this.#reload());
    const isPaged = this.#cursors.length > 0 || !!cursor;
    const tools = h("span", { class: "chips" }, buttons && state === "dead" && items.length > 0 && buttons(undefined),
      isPaged && pager(this.#cursors, cursor, (cursors) => this.#load(cursors)));
    return card(state === "ready" ? "Next jobs" : state === "dead" ? "Newest first" : "Jobs", tools,
      items.length > 0 ? jobsTable(items, state, buttons) : placeholder(`There are no ${state} jobs${isPaged ? " on this page" : ""}.`));
  }
}
