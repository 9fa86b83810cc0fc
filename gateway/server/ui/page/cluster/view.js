// The cluster view and its tabs. Polls /v1/cluster while it is visible.

import { getJson, statusOf } from "../api.js";
import { h, patch, placeholder } from "../dom.js";
import { outage, poll } from "../poll.js";
import { failoversCard, movesCard } from "./activity.js";
import { Charts } from "./charts.js";
import { diagnosis } from "./findings.js";
import { nodeCards } from "./nodes.js";
import { sampleOf } from "./rates.js";
import { BusiestKeys, SlowRequests } from "./requests.js";
import { ringCard } from "./ring.js";
import { heading, tiles } from "./summary.js";
import { quotasCard, shardsCard } from "./tables.js";

const POLL_MS = 1000;
/** By their names in the URL. The first is the default. */
const TABS = new Map([["", "Overview"], ["nodes", "Nodes"], ["shards", "Shards"], ["traffic", "Traffic"], ["quotas", "Quotas"]]);

/** @implements {View} */
export class ClusterView {
  #status = h("div", {}, placeholder("Asking the nodes…"));
  #heading = h("div", { class: "heading" });
  #tabs = h("nav", { class: "tabs", "aria-label": "Cluster" });
  #diagnosis = h("div", { class: "stack", id: "diagnosis" });
  #tiles = h("dl", { class: "tiles" });
  #charts = new Charts();
  #overview = h("div", { class: "overview" }, this.#diagnosis, this.#tiles, this.#charts.element);
  #traffic = h("div", { class: "stack" });
  #tables = h("div", { class: "stack" });
  #content = h("div", { class: "stack", hidden: true }, this.#heading, this.#tabs, this.#overview, this.#traffic, this.#tables);
  element = h("div", { class: "stack" }, this.#status, this.#content);

  #isAdmin;
  #slow;
  #busiest = new BusiestKeys();
  #tab = "";
  /** @type {string | undefined} */
  #node;
  /** @type {AbortController | undefined} */
  #polling;
  /** @type {ClusterReport | undefined} */
  #report;
  /** @type {ClusterReport | undefined} The report before, for rates. */
  #before;
  #isStale = false;
  /** @type {Topology | undefined} */
  #topology;

  /** @param {Account} account */
  constructor(account) {
    this.#isAdmin = account.role === "admin";
    this.#slow = new SlowRequests(this.#isAdmin);
    this.#traffic.append(this.#slow.element, this.#busiest.element);
  }

  /** @param {import("../route.js").Route} route */
  show({ tab, node }) {
    this.#tab = TABS.has(tab) ? tab : "";
    this.#node = node;
    if (this.#report) {
      this.#draw(this.#report);
      this.#refreshTraffic(this.#report);
    }
    this.#polling ??= poll(POLL_MS, () => this.#refresh(), (error) => this.#markStale(error));
  }

  hide() {
    this.#polling?.abort();
    this.#polling = undefined;
    this.#isStale = true;
  }

  wouldDiscard() {
    return false;
  }

  async #refresh() {
    /** @type {ClusterReport} */
    const report = await getJson("v1/cluster");
    if (this.#topology?.version !== report.topology_version) this.#topology = await getJson("v1/topology");
    if (report.time_ms === this.#report?.time_ms && !this.#isStale) return;
    patch(this.#status);
    this.#isStale = false;
    [this.#before, this.#report] = [this.#report, report];
    this.#draw(report);
    this.#charts.add(sampleOf(this.#before ?? report, report));
    await this.#refreshTraffic(report);
  }

  /**
   * These requests reach every node, so they are made only for a visible tab.
   * @param {ClusterReport} report
   */
  async #refreshTraffic(report) {
    if (this.#tab === "traffic") await Promise.all([this.#slow.refresh(report.time_ms), this.#busiest.refresh()]);
  }

  /** @param {unknown} error */
  #markStale(error) {
    if (statusOf(error) === 429 && !this.#report) return; // the node is preparing its first report
    if (error) patch(this.#status, outage(error, this.#report !== undefined));
    this.#isStale = true;
    if (this.#report) this.#draw(this.#report);
  }

  /** @param {ClusterReport} report */
  #draw(report) {
    document.title = `${report.cluster} · distri-kv`;
    this.#content.hidden = false;
    this.#content.classList.toggle("stale", this.#isStale);
    this.#overview.hidden = this.#tab !== "";
    this.#traffic.hidden = this.#tab !== "traffic";
    patch(this.#heading, ...(this.#isStale ? [h("h1", {}, report.cluster)] : heading(report)));
    patch(this.#tabs, ...[...TABS].map(([tab, title]) =>
      h("a", { href: tab ? `#/cluster/${tab}` : "#/cluster", "aria-current": tab === this.#tab && "page" }, title)));
    patch(this.#diagnosis, ...diagnosis(report));
    patch(this.#tiles, ...tiles(report));
    patch(this.#tables, ...this.#cards(report));
  }

  /** @param {ClusterReport} report */
  #cards(report) {
    if (this.#tab === "nodes") return nodeCards(report, this.#before, this.#node);
    if (this.#tab === "quotas") return [quotasCard(report)];
    if (this.#tab !== "shards") return [];
    return [
      h("div", { class: "layout" }, ringCard(report, this.#topology), shardsCard(report, this.#isAdmin)),
      h("div", { class: "pair" }, movesCard(report, this.#isAdmin), failoversCard(report)),
    ];
  }
}
