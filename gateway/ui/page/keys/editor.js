// Shows, creates, edits and deletes one key. Every write is conditional, so nobody's change is overwritten unseen.

import { messageOf, statusOf } from "../api.js";
import { parseKey, showKey } from "../bytes.js";
import { confirmAction, toast } from "../dialog.js";
import { banner, button, field, h, input, patch, placeholder } from "../dom.js";
import { duration, size } from "../format.js";
import { keysLink } from "../route.js";
import { formatsOf, showValue } from "./formats.js";
import { MAX_KEY_BYTES, deleteRecord, readRecord, writeRecord } from "./store.js";
import { ValueField } from "./value_field.js";

/** @typedef {import("./store.js").StoredRecord} StoredRecord */

const PREVIEW_CHARACTERS = 2000;

/** @param {StoredRecord} record */
function facts({ value, etag, ttlMs, shard }) {
  const all = { Size: size(value.length), Version: etag.replaceAll('"', ""), Shard: shard, Expires: ttlMs ? `in ${duration(ttlMs)}` : "never" };
  return h("dl", { class: "facts" }, ...Object.entries(all).map(([name, text]) => h("div", {}, h("dt", {}, name), h("dd", {}, text || "–"))));
}

export class Editor {
  element = h("section", { class: "card editor", "aria-label": "Key", tabindex: -1 }, placeholder("Loading…"));
  #notice = h("div");
  #name = input({ name: "key", class: "mono", required: true });
  #type = input({ name: "type", placeholder: "None" });
  #ttl = input({ name: "ttl" });
  /** @type {ValueField | undefined} */
  #value;
  /**
   * What the form was filled from.
   * @type {StoredRecord | undefined}
   */
  #record;
  #isSaving = false;
  #isWritable;
  #onChange;

  /**
   * @param {Key} key Empty for a new key.
   * @param {Key} prefix That of the list.
   * @param {boolean} isWritable
   * @param {() => void} onChange Called after each write.
   */
  constructor(key, prefix, isWritable, onChange) {
    this.key = key;
    this.prefix = prefix;
    this.#isWritable = isWritable;
    this.#onChange = onChange;
    this.#name.value = showKey(prefix);
    if (key) this.#load();
    else this.#fill(undefined);
  }

  isEdited() {
    return !!this.#value && (this.#value.isEdited() || this.#ttl.value !== "" || this.#type.value !== (this.#record?.type ?? ""));
  }

  focus() {
    (this.key ? this.element : this.#name).focus();
  }

  /** Call it when a watch reports a change of the key. An edit in progress is left alone. */
  async refresh() {
    const before = this.#record;
    const isBusy = () => this.#isSaving || this.isEdited() || this.#record !== before;
    if (isBusy()) return;
    const record = await readRecord(this.key).catch(() => before);
    if (!isBusy() && record?.etag !== before?.etag) this.#fill(record);
  }

  async #load() {
    try {
      this.#fill(await readRecord(this.key));
    } catch (error) {
      this.#value = undefined;
      this.element.replaceChildren(this.#header(), banner("bad", `${messageOf(error)} `, button("Retry", () => this.#load(), { class: "small" })));
    }
  }

  #header() {
    const title = this.key ? h("h2", { class: "mono" }, showKey(this.key)) : h("h2", {}, "New key");
    return h("header", {}, title, h("a", { class: "button small", href: keysLink(this.prefix) }, "Close"));
  }

  /** @param {StoredRecord | undefined} record */
  #fill(record) {
    const hadFocus = this.element.contains(document.activeElement);
    this.#record = record;
    this.#value = new ValueField(record?.value ?? new Uint8Array(), this.#isWritable, showKey(this.key).split("/").pop() || "value");
    this.#type.value = record?.type ?? "";
    this.#ttl.value = "";
    this.#ttl.placeholder = record?.ttlMs ? "Unchanged; or 30m, forever" : "None; or 30s, 12h";
    this.#type.readOnly = this.#ttl.readOnly = !this.#isWritable;
    patch(this.#notice, this.key && !record && banner("info", "This key does not exist."));
    const onsubmit = (/** @type {Event} */ event) => (event.preventDefault(), this.#save(this.#record));
    this.element.replaceChildren(this.#header(), h("form", { class: "stack", onsubmit },
      !this.key && field("Key (\\xNN is any byte)", this.#name),
      record && facts(record),
      this.#value.element,
      h("div", { class: "pair" }, field("Content type", this.#type), field("Time to live", this.#ttl)),
      this.#notice,
      this.#isWritable && h("div", { class: "bar" },
        h("button", { class: "primary" }, record ? "Save" : "Create"),
        record && button("Delete", () => this.#delete(record), { class: "danger quiet" }))));
    if (hadFocus) this.element.focus({ preventScroll: true });
  }

  /** @param {StoredRecord | undefined} replaced The version that the user has agreed to replace. */
  async #save(replaced) {
    if (this.#isSaving || !this.#value) return;
    const key = this.key || parseKey(this.#name.value);
    const keepsType = replaced && this.#record && this.#type.value === this.#record.type;
    const type = keepsType ? replaced.type : this.#type.value.trim();
    const ttl = parseKey(this.#ttl.value.replace(/\s/g, "")) || "keep";
    this.#isSaving = true;
    try {
      if (key.length > MAX_KEY_BYTES) throw new Error(`The key has ${key.length} bytes. The limit is ${MAX_KEY_BYTES}.`);
      await writeRecord(key, { value: this.#value.value(), type, ttl, etag: replaced?.etag }).then(
        () => this.#saved(key),
        (error) => (statusOf(error) === 412 ? this.#showConflict(key) : Promise.reject(error)));
    } catch (error) {
      patch(this.#notice, banner("bad", messageOf(error)));
    }
    this.#isSaving = false;
  }

  /** @param {Key} key */
  async #saved(key) {
    this.#onChange();
    if (this.key) await this.#load();
    else this.#leave(key);
    toast(`Saved ${showKey(key)}`);
  }

  /** @param {Key} [key] The one to open next. */
  #leave(key) {
    this.#value = undefined;
    if (this.element.isConnected) location.hash = keysLink(this.prefix, key);
  }

  /** @param {Key} key */
  async #showConflict(key) {
    const theirs = await readRecord(key);
    const what = !theirs ? "This key was deleted, or has expired." : this.#record ? "Someone else changed this key." : "This key already exists.";
    const discard = () => (this.key ? this.#fill(theirs) : this.#leave(key));
    const choices = h("span", { class: "chips" },
      button(theirs ? "Overwrite" : "Create it again", () => this.#save(theirs), { class: "small danger" }),
      button("Discard my edit", discard, { class: "small" }));
    patch(this.#notice, banner("warning", h("b", {}, what), " Your edit was not saved.",
      theirs && ` The stored value is now (${size(theirs.value.length)}):`,
      theirs && h("pre", {}, showValue(theirs.value, formatsOf(theirs.value)[0]).slice(0, PREVIEW_CHARACTERS)), choices));
    this.#name.oninput = () => patch(this.#notice); // the choices concern the old name
    this.#notice.scrollIntoView({ block: "nearest" });
  }

  /** @param {StoredRecord} record */
  async #delete(record) {
    const explain = (/** @type {unknown} */ error) =>
      Promise.reject(statusOf(error) === 412 ? new Error("The key has changed since you opened it, and was not deleted.") : error);
    const isDone = await confirmAction({
      title: "Delete this key?",
      body: [h("pre", {}, showKey(this.key)), h("p", {}, "This cannot be undone.")],
      verb: "Delete",
      isDestructive: true,
      run: () => deleteRecord(this.key, record.etag).catch(explain),
    });
    if (!isDone) return this.refresh();
    toast(`Deleted ${showKey(this.key)}`);
    this.#onChange();
    this.#leave();
  }
}
