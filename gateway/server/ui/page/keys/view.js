// The keys view: a list, an editor and a live feed, all under one prefix.

import { parseKey, showKey } from "../bytes.js";
import { button, h, input, placeholder } from "../dom.js";
import { poll } from "../poll.js";
import { keysLink } from "../route.js";
import { deletePrefix } from "./delete_prefix.js";
import { Editor } from "./editor.js";
import { KeyList } from "./list.js";
import { LiveFeed } from "./live.js";
import { queueOf } from "./queue_keys.js";
import { isGranted } from "./store.js";

/** @typedef {import("../route.js").Route} Route */

const POLL_MS = 2000;

/** @implements {View} */
export class KeysView {
  #search = input({ name: "prefix", class: "mono", placeholder: "Prefix, such as app/", "aria-label": "Prefix" });
  #watch = button("Watch live", () => this.#setWatching(!this.#feed), { "aria-pressed": "false" });
  #deleteAll = button("Delete prefix", () => this.#deletePrefix(), { class: "danger quiet" });
  #create = button("New key", () => (location.hash = keysLink(this.#prefix, "")), { class: "primary" });
  #hint = h("section", { class: "card hint" }, placeholder("Select a key to see its value."));
  #detail = h("div", { class: "detail" });
  #panes = h("div", { class: "browser" }, this.#detail);
  #list;
  #account;
  /** @type {Key} */
  #prefix = "";
  /** @type {Editor | undefined} */
  #editor;
  /** @type {LiveFeed | undefined} */
  #feed;
  /** @type {AbortController | undefined} */
  #polling;

  /** @param {Account} account */
  constructor(account) {
    this.#account = account;
    this.#list = new KeyList(account);
    // A click on the open key changes no URL.
    this.#list.element.onclick = ({ target }) => target instanceof Element && target.closest("a[aria-current=true]") && this.#editor?.refresh();
    const onsubmit = (/** @type {Event} */ event) => (event.preventDefault(), this.#browse(parseKey(this.#search.value)));
    this.element = h("div", { class: "stack keys" },
      h("div", { class: "heading" }, h("h1", {}, "Keys"),
        h("form", { class: "search", role: "search", onsubmit }, this.#search, h("button", {}, "Browse")),
        h("span", { class: "chips aside" }, this.#watch, this.#deleteAll, this.#create)),
      this.#panes);
    this.#panes.prepend(this.#list.element);
    this.#search.oninput = () => this.#offerDeletion();
  }

  /** @param {Route} route @param {import("./list.js").ListPage} [page] */
  show({ prefix, key }, page) {
    document.title = "Keys · distri-kv";
    const closesEditor = this.#editor && key === undefined && prefix === this.#prefix;
    this.#prefix = prefix;
    this.#search.value = showKey(prefix);
    this.#create.hidden = !this.#mayWrite(prefix);
    this.#offerDeletion();
    this.#open(key);
    if (closesEditor) this.#list.focus(); // while it still marks the key that was open
    this.#list.show(prefix, key, page);
    if (this.#feed && this.#feed.prefix !== prefix) this.#setWatching(true);
    if (this.#feed) this.#feed.openKey = key;
    this.#polling ??= poll(POLL_MS, () => (this.#list.poll(), this.#editor?.poll()));
  }

  page() {
    return this.#list.page();
  }

  hide() {
    this.#polling?.abort();
    this.#polling = undefined;
    this.#setWatching(false);
    this.#list.hide();
    this.#editor = undefined;
  }

  /** @param {Route} [route] */
  wouldDiscard(route) {
    const stays = route?.section === "keys" && route.prefix === this.#prefix && route.key === this.#editor?.key;
    return !stays && !!this.#editor?.isEdited();
  }

  /** @param {Key} key */
  #mayWrite(key) {
    return isGranted(this.#account, "write", key) && !queueOf(key);
  }

  /**
   * Asking for the current prefix reloads the list.
   * @param {Key} prefix
   */
  #browse(prefix) {
    if (prefix === this.#prefix) this.#list.reload();
    else location.hash = keysLink(prefix);
  }

  /** @param {Key | undefined} key */
  #open(key) {
    const isWritable = this.#mayWrite(key || this.#prefix);
    const open = this.#editor;
    if (open && open.key === key && open.prefix === this.#prefix && (open.isWritable === isWritable || open.isEdited())) return;
    this.#editor = key === undefined ? undefined : new Editor(key, this.#prefix, isWritable, () => this.#list.reload());
    this.#detail.replaceChildren(this.#editor?.element ?? this.#hint);
    this.element.classList.toggle("editing", this.#editor !== undefined);
    this.#editor?.focus();
  }

  /** @param {boolean} isWatching */
  #setWatching(isWatching) {
    this.#feed?.stop();
    this.#feed = undefined;
    this.#watch.setAttribute("aria-pressed", String(isWatching));
    this.element.classList.toggle("watching", isWatching);
    if (!isWatching) return;
    this.#feed = new LiveFeed(this.#prefix, (hasOpenKeyChanged) => this.#refresh(hasOpenKeyChanged, true));
    this.#feed.openKey = this.#editor?.key;
    this.#panes.append(this.#feed.element);
  }

  /** @param {boolean} withEditor @param {boolean} [isLive] */
  #refresh(withEditor, isLive) {
    return Promise.all([this.#list.reload(isLive), withEditor && this.#editor?.key && this.#editor.refresh()]);
  }

  #offerDeletion() {
    const prefix = parseKey(this.#search.value);
    this.#deleteAll.hidden = !prefix || !this.#mayWrite(prefix);
  }

  /** Takes the prefix in the field, even if the list still shows another one. */
  async #deletePrefix() {
    const prefix = parseKey(this.#search.value);
    if (!prefix) return;
    await deletePrefix(prefix);
    await this.#refresh(true);
  }
}
