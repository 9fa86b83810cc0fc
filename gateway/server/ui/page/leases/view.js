// The leases view, for admins. Shows one page of /v1/leases, and refreshes it while it is visible.

import { getJson, request } from "../api.js";
import { keyOfJson, showKey } from "../bytes.js";
import { pager, table } from "../cluster/tables.js";
import { confirmAction, toast } from "../dialog.js";
import { badge, banner, button, card, h, placeholder } from "../dom.js";
import { counted, duration, number } from "../format.js";
import { Polled } from "../poll.js";
import { keysLink } from "../route.js";

const POLL_MS = 2000;
const PAGE_SIZE = "50";
const SHOWN_KEYS = 3;

/** @param {Key} key */
const keyLink = (key) => h("a", { class: "mono", href: keysLink("", key) }, showKey(key));

/** @param {ListedLease} lease */
function keysCell(lease) {
  const shown = lease.keys.slice(0, SHOWN_KEYS).map(({ key, key_b64 }) => keyLink(keyOfJson(key, key_b64)));
  const others = lease.key_count - shown.length;
  const rest = shown.length === 0 ? "None" : others > 0 && `and ${lease.key_count_is_exact ? "" : "over "}${number(others)} more`;
  return h("span", { class: "chips" }, ...shown, rest && h("span", { class: "muted" }, rest));
}

/** @param {ListedLease} lease */
function stateCell({ revoked, waits_for, waits_for_b64 }) {
  if (revoked) return badge("warning", "Revoked");
  if (!waits_for && !waits_for_b64) return badge("good", "Live");
  return h("span", { class: "chips" }, badge("info", "Waits for"), keyLink(keyOfJson(waits_for, waits_for_b64)));
}

/** @implements {View} */
export class LeasesView {
  #list = new Polled();
  element = this.#list.element;

  /** @type {string[]} The cursors that lead to the shown page. */
  #cursors = [];

  constructor() {
    this.#list.clear("Asking the shards…");
  }

  show() {
    this.#list.start(POLL_MS, async (stopped) => this.#cards(await getJson("v1/leases", { limit: PAGE_SIZE, cursor: this.#cursors.at(-1) }, stopped)));
  }

  hide() {
    this.#list.stop();
  }

  wouldDiscard() {
    return false;
  }

  /** @param {LeasePage} page */
  #cards({ leases, cursor, unavailable_shards: silent }) {
    const rows = leases.map((lease) => ({
      Lease: h("span", { class: "mono" }, lease.lease),
      Owner: lease.owner ?? h("span", { class: "muted" }, "None"),
      "Time left": `${duration(lease.left_ms)} of ${duration(lease.ttl_ms)}`,
      State: stateCell(lease),
      "Attached keys": keysCell(lease),
      Waiters: number(lease.waiters),
      Action: button("Revoke", () => this.#revoke(lease), { class: "small", disabled: lease.revoked, "aria-label": `Revoke ${lease.lease}` }),
    }));
    const empty = silent.length > 0 ? "The other shards have no leases." : this.#cursors.length > 0 ? "There are no more leases." : "There are no leases.";
    return [
      ...silent.map((shard) => banner("bad", `Shard ${shard} does not answer, so its leases and keys are missing.`)),
      card("Leases", pager(this.#cursors, cursor, (cursors) => this.#turnTo(cursors)),
        rows.length > 0 ? table(rows, leases.map(({ lease }) => lease)) : placeholder(empty)),
    ];
  }

  /** @param {string[]} cursors */
  #turnTo(cursors) {
    this.#cursors = cursors;
    this.show();
  }

  /** @param {ListedLease} lease */
  async #revoke(lease) {
    const isDone = await confirmAction({
      title: `Revoke lease ${lease.lease}?`,
      body: [h("p", {}, `Its holder can no longer renew it. It ends within ${duration(lease.ttl_ms)}, when the holder has stopped `
        + `trusting it. That deletes its keys: ${lease.key_count_is_exact ? "" : "over "}${counted(lease.key_count, "key")} now, `
        + "and any that are attached meanwhile.")],
      verb: "Revoke",
      isDestructive: true,
      doubt: "The lease may or may not be revoked. It is safe to try again.",
      run: () => request("POST", `v1/revoke-lease/${lease.lease}`),
    });
    if (!isDone) return;
    toast("The lease is revoked.");
    if (this.element.isConnected) this.show();
  }
}
