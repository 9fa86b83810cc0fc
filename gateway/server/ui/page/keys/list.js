// One page of the keys with a prefix, or its largest folders. Only that page is in memory, however many keys there are.

import { messageOf, sweep } from "../api.js";
import { showKey } from "../bytes.js";
import { NEARLY_FULL } from "../cluster/tables.js";
import { banner, button, h, icon, patch, placeholder } from "../dom.js";
import { clock, counted, duration, number, size } from "../format.js";
import { keysLink } from "../route.js";
import { lockedKeyOf, lockOf } from "./file_lock.js";
import { grantedPrefixes, isGranted, listKeys } from "./store.js";
import { measureUsage } from "./usage.js";

/** @typedef {import("./store.js").Entry} Entry */
/** @typedef {import("./store.js").ListPosition} ListPosition */
/** @typedef {{byFolder: boolean, cursors: (ListPosition | undefined)[]}} ListPage */

const PAGE_SIZE = 100;

/**
 * Links to each level of the prefix.
 * @param {Key} prefix
 */
function breadcrumbs(prefix) {
  let path = "";
  const links = (prefix.match(/[^/:]*[/:]|[^/:]+$/g) ?? []).map((part) => h("a", { class: "mono", href: keysLink((path += part)) }, showKey(part)));
  return [h("a", { href: keysLink("") }, "All keys"), ...links];
}

/** @param {Quota | undefined} quota */
const quotaTag = (quota) => quota && h("span", { class: "tag" }, `Quota ${size(quota.max_bytes)}${quota.evicts ? ", evicts" : ""}`);

/** @param {KeyboardEvent} event */
function moveFocus(event) {
  const item = document.activeElement?.closest("li");
  const next = { ArrowDown: item?.nextElementSibling, ArrowUp: item?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector("a")?.focus();
}

/**
 * The used share of the entry's quota, or else its share of the list.
 * @param {number} bytes @param {number} listedBytes @param {Quota | undefined} quota
 */
function usageBar(bytes, listedBytes, quota) {
  const share = bytes / Math.max(quota?.max_bytes ?? listedBytes, 1);
  const title = `${Math.round(100 * share)}% of ${quota ? "its quota" : "this prefix"}`;
  return h("progress", { value: share, title, class: !!quota && (share > NEARLY_FULL && !quota.evicts ? "full" : "quota") });
}

export class KeyList {
  #crumbs = h("nav", { class: "crumbs", "aria-label": "Prefix" });
  #body = h("div", { class: "entries" });
  #footer = h("footer", { class: "bar" });
  #byFolder = h("input", { type: "checkbox", name: "folders", checked: true, onchange: () => this.#restart() });
  #bySize = h("input", { type: "checkbox", name: "usage", onchange: () => this.#restart() });
  element = h("section", { class: "card list", "aria-label": "Keys", tabindex: -1 },
    h("header", {}, this.#crumbs, h("span", { class: "chips" },
      h("label", { class: "check" }, this.#byFolder, "Folders"), h("label", { class: "check" }, this.#bySize, "Usage"))),
    this.#body, this.#footer);

  #account;
  /** @type {Account["grants"] | undefined} Those that the list was loaded with. */
  #grants;
  /** @type {Key} */
  #prefix = "";
  /** @type {Key | undefined} */
  #selected;
  /**
   * The cursors of the pages up to the current one.
   * @type {(ListPosition | undefined)[]}
   */
  #cursors = [];
  /** Those of the page that is being loaded, if any; else the same. */
  #wantedCursors = this.#cursors;
  /**
   * Undefined before the first answer, and after an error.
   * @type {{entries: Entry[], next?: ListPosition} | import("./usage.js").Usage | undefined}
   */
  #page;
  #loadedAtMs = 0;
  #isLoading = false;
  #total = "";
  #loading = new AbortController();
  #counting = new AbortController();

  /** @param {Account} account */
  constructor(account) {
    this.#account = account;
    this.#body.onkeydown = moveFocus;
  }

  /** @param {Key} prefix @param {Key | undefined} selected @param {ListPage} [page] The one to return to. */
  show(prefix, selected, page) {
    this.#selected = selected;
    if (prefix === this.#prefix && this.#cursors.length > 0 && this.#grants === this.#account.grants) return this.#draw();
    this.#grants = this.#account.grants;
    this.#prefix = prefix;
    patch(this.#crumbs, ...breadcrumbs(prefix));
    this.#restart(page?.byFolder === this.#byFolder.checked ? page.cursors : undefined);
  }

  /** @returns {ListPage} */
  page() {
    return { byFolder: this.#byFolder.checked, cursors: this.#cursors };
  }

  hide() {
    this.#loading.abort();
    this.#counting.abort();
    this.#cursors = [];
  }

  focus() {
    /** @type {HTMLElement} */ (this.#body.querySelector("a[aria-current=true]") ?? this.element).focus();
  }

  /**
   * Loads the current page again.
   * @param {boolean} [isLive] A watch has seen a change, which is not worth measuring all keys again.
   */
  reload(isLive) {
    if (isLive && this.#bySize.checked) return undefined;
    if (!this.#total.endsWith("…")) this.#total = "";
    return this.#turnTo(this.#wantedCursors);
  }

  /** As reload(), but does not disturb a request, and repeats neither a count nor a measurement. */
  poll() {
    if (!this.#isLoading && !this.#bySize.checked) this.#turnTo(this.#wantedCursors);
  }

  /** @param {ListPage["cursors"]} cursors */
  #restart(cursors = [undefined]) {
    this.#counting.abort();
    this.#total = "";
    this.#byFolder.disabled = this.#bySize.checked;
    this.#cursors = cursors;
    this.#page = undefined;
    if (this.#body.contains(document.activeElement)) this.element.focus({ preventScroll: true });
    patch(this.#body, placeholder("Loading…"));
    patch(this.#footer);
    this.#turnTo(this.#cursors);
  }

  #isReadable() {
    return isGranted(this.#account, "read", this.#prefix);
  }

  /** @param {(ListPosition | undefined)[]} cursors */
  async #turnTo(cursors) {
    this.#loading.abort();
    this.#wantedCursors = cursors;
    const { signal } = (this.#loading = new AbortController());
    const wanted = { prefix: this.#prefix, limit: PAGE_SIZE, byFolder: this.#byFolder.checked, from: cursors.at(-1) };
    this.#isLoading = true;
    try {
      const grants = grantedPrefixes(this.#account, "read").filter((key) => key.startsWith(this.#prefix)).map((key) => ({ key, isFolder: true }));
      this.#page = !this.#isReadable() ? { entries: grants }
        : await (this.#bySize.checked ? this.#measure(signal) : listKeys(wanted, signal));
      if (cursors !== this.#cursors) this.#body.scrollTop = 0;
      this.#cursors = cursors;
      this.#loadedAtMs = Date.now();
      this.#draw();
    } catch (error) {
      if (signal.aborted) return;
      this.#page = undefined;
      patch(this.#body, banner("bad", `${messageOf(error)} `, button("Retry", () => this.#turnTo(cursors), { class: "small" })));
      patch(this.#footer);
    }
    this.#isLoading = false;
  }

  /** @param {AbortSignal} signal */
  #measure(signal) {
    const show = (/** @type {string} */ text) => patch(this.#footer, h("span", { class: "muted", role: "status" }, text));
    show("Measuring…");
    return measureUsage(this.#prefix, PAGE_SIZE, signal, (keys, bytes) => show(`Measuring: ${counted(keys, "key")}, ${size(bytes)}…`));
  }

  async #count() {
    const { signal } = (this.#counting = new AbortController());
    const show = (/** @type {string} */ total) => ((this.#total = total), this.#drawFooter());
    show("Counting…");
    try {
      const count = await sweep("GET", "v1/kv", { prefix: this.#prefix, count: "true" }, "count", signal, (soFar) => show(`${number(soFar)}…`));
      show(`${counted(count, "key")} in all at ${clock(Date.now())}`);
    } catch (error) {
      if (!signal.aborted) show(messageOf(error));
    }
  }

  /** @param {Entry} entry */
  #item({ key, isFolder, ttlMs, bytes, keys, quota }) {
    const name = key.slice(Math.max(this.#prefix.lastIndexOf("/"), this.#prefix.lastIndexOf(":")) + 1) || key;
    const link = { href: isFolder ? keysLink(key) : keysLink(this.#prefix, key), "aria-current": String(!isFolder && key === this.#selected) };
    return h("li", { "data-id": key }, h("a", link, icon(isFolder ? "folder" : "key"), h("span", { class: "mono" }, showKey(name)),
      !isFolder && !!lockedKeyOf(key) && h("span", { class: "tag" }, "Lock"),
      !isFolder && this.#page?.entries.some((other) => other.key === lockOf(key)) && h("span", { class: "tag" }, "Locked"),
      !!ttlMs && h("span", { class: "tag" }, `TTL ${duration(ttlMs)}`),
      quotaTag(quota),
      keys !== undefined && h("span", { class: "size" }, counted(keys, "key")),
      bytes !== undefined && h("span", { class: "size" }, size(bytes)),
      this.#page && "bytes" in this.#page && usageBar(bytes ?? 0, this.#page.bytes, quota)));
  }

  #draw() {
    if (!this.#page) return;
    const { entries } = this.#page;
    const none = !this.#isReadable() ? "You have no grant for these keys."
      : this.#cursors.length > 1 ? "No more keys."
      : this.#prefix ? "No key has this prefix." : "There are no keys yet.";
    patch(this.#body, entries.length === 0 ? placeholder(none) : h("ul", {}, ...entries.map((entry) => this.#item(entry))));
    this.#drawFooter();
  }

  #drawFooter() {
    if (!this.#page) return undefined;
    if ("bytes" in this.#page) {
      const { entries, entryCount, keys, bytes, quota } = this.#page;
      return patch(this.#footer,
        h("span", { class: "muted", role: "status" }, `${counted(keys, "key")}, ${size(bytes)} in all at ${clock(this.#loadedAtMs)}`,
          entryCount > entries.length && ` · the largest ${entries.length} of ${number(entryCount)}`),
        quotaTag(quota));
    }
    const { entries, next } = this.#page;
    const skipped = (this.#cursors.length - 1) * PAGE_SIZE;
    const pager = (/** @type {string} */ label, /** @type {(ListPosition | undefined)[]} */ cursors, /** @type {boolean} */ disabled) =>
      button(label, () => this.#turnTo(cursors), { class: "small", disabled });
    return patch(this.#footer,
      h("span", { class: "chips muted" },
        entries.length > 0 && h("span", {}, `${number(skipped + 1)}–${number(skipped + entries.length)}`),
        this.#total ? h("span", { role: "status" }, `· ${this.#total}`)
          : this.#isReadable() && button("Count all", () => this.#count(), { class: "small" })),
      h("span", { class: "chips" },
        pager("First", [undefined], skipped === 0),
        pager("Previous", this.#cursors.slice(0, -1), skipped === 0),
        pager("Next", [...this.#cursors, next], !next)));
  }
}
