// The slow requests, and the busiest keys.

import { getJson, messageOf, withNodeNames } from "../api.js";
import { keyOfJson, showKey } from "../bytes.js";
import { badge, banner, button, card, h, patch, placeholder } from "../dom.js";
import { compact, counted, duration, size } from "../format.js";
import { keysLink } from "../route.js";
import { table } from "./tables.js";

const SHOWN_REQUESTS = 10;
/** A stage that took less of a request's time is left out. */
const LEAST_STAGE_SHARE = 0.05;

/** @param {number} ms */
const milliseconds = (ms) => `${compact(ms)} ms`;

/** @param {Sender} sender */
const senderText = ({ user, client }) => [user, client].filter(Boolean).join(" at ") || "–";

/** @param {{name: string, error?: string}[]} nodes */
const missingNodes = (nodes) =>
  nodes.flatMap(({ name, error }) => (error ? banner("warning", `The requests of ${name} are missing: ${withNodeNames(error)}`) : []));

/** @param {SlowRequest} request */
function stagesText({ stages_ms: stages, duration_ms: total, replica }) {
  return Object.entries(stages).filter(([, ms]) => ms >= total * LEAST_STAGE_SHARE).sort((a, b) => b[1] - a[1])
    .map(([stage, ms]) => `${stage === "replica" ? `replica ${replica}` : stage} ${milliseconds(ms)}`).join(", ");
}

/** @param {SlowRequest} request @param {number} nowMs @param {boolean} isAdmin */
function slowRow(request, nowMs, isAdmin) {
  const bytes = size(Math.max(request.request_bytes, request.reply_bytes));
  const took = milliseconds(request.duration_ms);
  const hasKey = request.key !== undefined || request.key_b64 !== undefined;
  return {
    Age: h("time", { title: new Date(request.time_ms).toLocaleString() }, duration(nowMs - request.time_ms)),
    Node: request.node,
    Shard: request.shard || "–",
    Operation: h("span", { class: "chips" }, `${request.api} ${request.operation}${request.operations > 1 ? ` × ${request.operations}` : ""}`,
      request.outcome !== "ok" && h("span", { class: "tag" }, request.outcome)),
    Sender: senderText(request),
    Size: request.large ? badge("warning", bytes) : bytes,
    Took: request.slow ? badge("warning", took) : took,
    Where: request.slow ? stagesText(request) : "–",
    ...(isAdmin && { Key: hasKey ? h("span", { class: "mono" }, showKey(keyOfJson(request.key, request.key_b64))) : "–" }),
  };
}

export class SlowRequests {
  element = h("div");
  #isAdmin;
  #showsAll = false;

  /** @param {boolean} isAdmin */
  constructor(isAdmin) {
    this.#isAdmin = isAdmin;
  }

  /** @param {number} nowMs The node's time. */
  async refresh(nowMs) {
    try {
      this.#draw(await getJson("v1/slow"), nowMs);
    } catch (error) {
      patch(this.element, card("Slow and large requests", null, banner("warning", messageOf(error))));
    }
  }

  /** @param {SlowReport} report @param {number} nowMs */
  #draw(report, nowMs) {
    const shown = this.#showsAll ? report.requests : report.requests.slice(0, SHOWN_REQUESTS);
    const toggle = () => ((this.#showsAll = !this.#showsAll), this.#draw(report, nowMs));
    const omitted = report.nodes.reduce((sum, node) => sum + (node.omitted ?? 0), 0);
    const aside = h("span", { class: "chips" },
      omitted > 0 && h("span", { class: "muted" }, `${counted(omitted, "request")} over the rate limit`),
      report.requests.length > SHOWN_REQUESTS
        && button(this.#showsAll ? "Show fewer" : `Show all ${report.requests.length}`, toggle, { class: "small" }));
    patch(this.element, card("Slow and large requests", aside,
      shown.length === 0 ? placeholder("None were recorded.")
        : table(shown.map((request) => slowRow(request, nowMs, this.#isAdmin)), shown.map(({ node, time_ms: time }) => `${node} ${time}`)),
      ...missingNodes(report.nodes)));
  }
}

/** @param {Load} load */
const loadCells = (load) => ({
  "Reads/s": compact(load.reads_per_second),
  "Writes/s": compact(load.writes_per_second),
  "Read/s": size(load.read_bytes_per_second),
  "Written/s": size(load.written_bytes_per_second),
  "Largest value": size(load.largest_value_bytes),
});

/** @param {NonNullable<TopReport["keys"]>[number]} row */
function keyRow(row) {
  const key = keyOfJson(row.key, row.key_b64);
  return {
    Key: h("a", { class: "mono", href: keysLink("", key) }, showKey(key)),
    Shard: row.shard || "–",
    Senders: h("span", { class: "chips" }, ...row.clients.map((sender) => h("span", { class: "chip" }, senderText(sender)))),
    ...loadCells(row),
  };
}

/** @param {TopReport} report */
function topTables({ shards, clients, keys, nodes }) {
  const listed = (/** @type {Parameters<typeof table>[0]} */ rows, /** @type {string[]} */ ids) => rows.length > 0 && table(rows, ids);
  return [
    clients.length === 0 && placeholder("No requests were sampled."),
    keys && listed(keys.map(keyRow), keys.map(({ key, key_b64 }) => keyOfJson(key, key_b64))),
    listed(clients.map((row) => ({ Sender: senderText(row), ...loadCells(row) })), clients.map(senderText)),
    listed(shards.map((row) => ({ Shard: row.shard, ...loadCells(row) })), shards.map(({ shard }) => shard)),
    !keys && placeholder("Only an admin sees keys."),
    ...missingNodes(nodes),
  ];
}

/** The nodes sample only while this is turned on. */
export class BusiestKeys {
  element = h("div", { class: "busiest" });
  #isOn = false;

  constructor() {
    this.#turn(false);
  }

  async refresh() {
    if (!this.#isOn) return;
    const content = await getJson("v1/top").then(topTables, (error) => [banner("warning", messageOf(error))]);
    if (this.#isOn) this.#draw(...content);
  }

  /** @param {boolean} isOn */
  #turn(isOn) {
    this.#isOn = isOn;
    this.#draw(placeholder(isOn ? "Sampling…" : "Sample the requests to see the busiest keys, senders and shards."));
  }

  /** @param {import("../dom.js").Child[]} content */
  #draw(...content) {
    const toggle = button("Sample", () => this.#turn(!this.#isOn), { class: "small", "aria-pressed": String(this.#isOn) });
    patch(this.element, card("Busiest keys", toggle, ...content));
  }
}
