// The cluster view. Polls /v1/cluster while it is visible.

import { getJson, messageOf, sleep, statusOf } from "../api.js";
import { h, patch, placeholder } from "../dom.js";
import { failoversCard, movesCard } from "./activity.js";
import { Charts } from "./charts.js";
import { sampleOf } from "./rates.js";
import { BusiestKeys, SlowRequests } from "./requests.js";
import { ringCard } from "./ring.js";
import { diagnosis, heading, outage, tiles } from "./summary.js";
import { nodesCard, quotasCard, resourcesCard, shardsCard, threadsCard } from "./tables.js";

const POLL_MS = 1000;

/** @implements {View} */
export class ClusterView {
  #status = h("div", {}, placeholder("Asking the nodes…"));
  #heading = h("div", { class: "heading" });
  #diagnosis = h("div", { class: "stack", id: "diagnosis" });
  #tiles = h("dl", { class: "tiles" });
  #charts = new Charts();
  #details = h("div", { class: "stack" });
  #content = h("div", { class: "stack", hidden: true }, this.#heading, this.#diagnosis, this.#tiles, this.#charts.element, this.#details);
  element = h("div", { class: "stack" }, this.#status, this.#content);

  #isAdmin;
  #slow;
  #busiest = new BusiestKeys();
  /** @type {AbortController | undefined} */
  #polling;
  /** @type {ClusterReport | undefined} */
  #report;
  /** @type {Topology | undefined} */
  #topology;

  /** @param {Account} account */
  constructor(account) {
    this.#isAdmin = account.role === "admin";
    this.#slow = new SlowRequests(this.#isAdmin);
    this.#content.append(this.#slow.element, this.#busiest.element);
  }

  show() {
    if (this.#polling) return;
    this.#polling = new AbortController();
    this.#poll(this.#polling.signal);
  }

  hide() {
    this.#polling?.abort();
    this.#polling = undefined;
  }

  wouldDiscard() {
    return false;
  }

  /** @param {AbortSignal} stopped */
  async #poll(stopped) {
    while (!stopped.aborted) {
      if (!document.hidden) await this.#refresh().catch((error) => this.#showFailure(error));
      await sleep(POLL_MS);
    }
  }

  async #refresh() {
    /** @type {ClusterReport} */
    const report = await getJson("v1/cluster");
    if (this.#topology?.version !== report.topology_version) this.#topology = await getJson("v1/topology");
    patch(this.#status);
    this.#content.hidden = false;
    this.#content.classList.remove("stale");
    if (report.time_ms === this.#report?.time_ms) return;
    this.#charts.add(sampleOf(this.#report ?? report, report));
    this.#draw(report);
    this.#report = report;
    await Promise.all([this.#slow.refresh(report.time_ms), this.#busiest.refresh()]);
  }

  /** @param {unknown} error */
  #showFailure(error) {
    if (statusOf(error) === 429 && !this.#report) return; // the node is preparing its first report
    patch(this.#status, outage(messageOf(error), this.#report !== undefined));
    patch(this.#heading, h("h1", {}, this.#report?.cluster));
    this.#content.classList.add("stale");
    if (this.#report) this.#report = { ...this.#report, time_ms: 0 }; // so that the next report is drawn
  }

  /** @param {ClusterReport} report */
  #draw(report) {
    document.title = `${report.cluster} · distri-kv`;
    patch(this.#heading, ...heading(report));
    patch(this.#diagnosis, ...diagnosis(report));
    patch(this.#tiles, ...tiles(report));
    patch(this.#details,
      h("div", { class: "layout" }, ringCard(report, this.#topology), shardsCard(report, this.#isAdmin)),
      h("div", { class: "pair" }, movesCard(report, this.#isAdmin), failoversCard(report)),
      nodesCard(report),
      resourcesCard(report, this.#report),
      threadsCard(report, this.#report),
      quotasCard(report));
  }
}
