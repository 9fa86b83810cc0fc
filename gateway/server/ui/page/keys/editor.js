// Shows, creates, edits and deletes one key. Every write is conditional, so nobody's change is overwritten unseen.

import { messageOf, statusOf } from "../api.js";
import { isSameBytes, parseKey, showKey } from "../bytes.js";
import { confirmAction, toast } from "../dialog.js";
import { banner, button, field, h, input, patch, placeholder } from "../dom.js";
import { duration, size } from "../format.js";
import { outage } from "../poll.js";
import { keysLink, queueLink } from "../route.js";
import { conflictBanner } from "./conflict.js";
import { lockBanner, lockedKeyOf, lockOf } from "./file_lock.js";
import { queueOf } from "./queue_keys.js";
import { MAX_KEY_BYTES, deleteRecord, readIfPresent, readRecord, writeRecord } from "./store.js";
import { ValueField } from "./value_field.js";

/** @typedef {import("./store.js").StoredRecord} StoredRecord */

/** @param {StoredRecord} record */
function facts({ value, etag, ttlMs, lease, shard }) {
  const end = lease ? { Lease: lease, Expires: `${duration(ttlMs)} after the last renewal` } : { Expires: ttlMs ? `in ${duration(ttlMs)}` : "never" };
  const all = { Size: size(value.length), Version: etag.replaceAll('"', ""), Shard: shard, ...end };
  return Object.entries(all).map(([name, text]) => h("div", {}, h("dt", {}, name), h("dd", {}, text || "–")));
}

/** @param {string} lease */
function confirmDetach(lease) {
  return confirmAction({
    title: "Detach this key from its lease?",
    body: [h("p", {}, `Saving replaces lease ${lease}. Renewals will no longer keep the key, and the end of the lease will not delete it.`)],
    verb: "Detach",
    isDestructive: true,
  });
}

/** @param {Key} key */
function queueBanner(key) {
  const queue = queueOf(key);
  return queue && banner("info", "The keys of the queue ", h("a", { href: queueLink(queue.name) }, showKey(queue.name)),
    " are read-only here, because a change could lose or repeat a job.");
}

export class Editor {
  element = h("section", { class: "card editor", "aria-label": "Key", tabindex: -1 }, placeholder("Loading…"));
  #header = h("header");
  #facts = h("dl", { class: "facts" });
  #lock = h("div", { class: "lock", hidden: true });
  /** How the stored key differs from the shown one. */
  #news = h("div");
  /** The outcome of a save. */
  #notice = h("div");
  #actions = h("div", { class: "bar" });
  #name = input({ name: "key", class: "mono", required: true });
  #nameField = field("Key (\\xNN is any byte)", this.#name);
  #type = input({ name: "type", placeholder: "None" });
  #ttl = input({ name: "ttl" });
  /** @type {ValueField | undefined} */
  #value;
  /**
   * The version that an edit is based on.
   * @type {StoredRecord | undefined}
   */
  #record;
  /**
   * The newest version that was read.
   * @type {StoredRecord | undefined}
   */
  #latest;
  #openReads = 0;
  #isSaving = false;
  /** Counts reads and writes. The reply to a read is dropped if another request has begun since. */
  #requests = 0;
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
    this.isWritable = isWritable;
    this.#onChange = onChange;
    this.#name.value = showKey(prefix);
    this.#name.oninput = () => patch(this.#notice); // a conflict concerns the old name
    if (key) this.refresh();
    else this.#fill(undefined);
  }

  isEdited() {
    if (!this.#value) return false;
    return this.#value.isEdited() || this.#hasEditedSettings() || (!this.key && this.#name.value !== showKey(this.prefix));
  }

  #hasEditedSettings() {
    return this.#ttl.value !== "" || this.#type.value !== (this.#record?.type ?? "");
  }

  focus() {
    (this.key ? this.element : this.#name).focus();
  }

  /** As refresh(), but also leaves the value alone while the cursor is in a field, or the outcome of a save is shown. */
  poll() {
    if (this.#openReads === 0) this.refresh(() => this.#notice.hasChildNodes() || !!this.element.querySelector(":is(input, textarea):focus"));
  }

  /** Shows the stored record. An edit in progress is left alone. */
  async refresh(isInUse = () => false) {
    if (this.#isSaving || !this.key) return;
    const request = ++this.#requests;
    this.#openReads++;
    try {
      const wasMissing = this.#value && !this.#latest;
      const [record, lock] = await Promise.all([wasMissing ? readIfPresent(this.key) : readRecord(this.key, this.#latest), this.#readLock()]);
      if (request !== this.#requests) return;
      this.#lock.hidden = !lock;
      patch(this.#lock, lock && lockBanner(this.key, this.prefix, lock.value));
      this.#latest = record;
      if (!this.#value || (record?.etag !== this.#record?.etag && !this.isEdited() && !isInUse())) this.#fill(record);
      else this.#draw();
    } catch (error) {
      if (request !== this.#requests) return;
      this.#draw();
      this.#facts.classList.add("stale");
      if (this.#value) patch(this.#news, outage(error, true));
      else this.element.replaceChildren(this.#header, banner("bad", `${messageOf(error)} `, button("Retry", () => this.refresh(), { class: "small" })));
    } finally {
      this.#openReads--;
    }
  }

  #newsBanner() {
    if (this.#latest?.etag === this.#record?.etag) return this.key && !this.#latest && banner("info", "This key does not exist.");
    return banner("warning", this.#latest ? "This key has changed since you opened it. " : "This key does not exist any more. ",
      !this.isEdited() && button("Reload", () => this.refresh(), { class: "small" }));
  }

  /** The key's lock, or the key itself if it is one. A failure must not hide the value. */
  async #readLock() {
    const lock = lockedKeyOf(this.key) ? this.key : lockOf(this.key);
    return lock.length > MAX_KEY_BYTES ? undefined : readIfPresent(lock).catch(() => undefined);
  }

  #fileName() {
    return showKey(this.key).split("/").pop() || "value";
  }

  /** Updates all but what the user types, and keeps the focus. */
  #draw() {
    const record = this.#record;
    patch(this.#header, this.key ? h("h2", { class: "mono" }, showKey(this.key)) : h("h2", {}, "New key"),
      h("a", { class: "button small", href: keysLink(this.prefix) }, "Close"));
    this.#nameField.hidden = this.#name.disabled = !!this.key;
    patch(this.#news, this.#newsBanner());
    patch(this.#facts, ...(this.#latest ? facts(this.#latest) : []));
    this.#facts.classList.remove("stale");
    this.#ttl.placeholder = record?.lease ? "Keeps its lease" : record?.ttlMs ? "Unchanged; or 30m, forever" : "None; or 30s, 12h";
    patch(this.#actions,
      this.isWritable && h("button", { class: "primary" }, this.#isSaving ? "Saving…" : record ? "Save" : "Create"),
      this.isWritable && record && button("Delete", () => this.#delete(record), { class: "danger quiet" }));
  }

  /** @param {StoredRecord | undefined} record */
  #fill(record) {
    const hadFocus = this.element.contains(document.activeElement);
    this.#record = this.#latest = record;
    this.#value = new ValueField(record?.value ?? new Uint8Array(), this.isWritable, () => this.#fileName());
    this.#type.value = record?.type ?? "";
    this.#ttl.value = "";
    this.#type.readOnly = this.#ttl.readOnly = !this.isWritable;
    patch(this.#notice);
    this.#draw();
    const onsubmit = (/** @type {Event} */ event) => (event.preventDefault(), this.#save(this.#record));
    this.element.replaceChildren(this.#header, h("form", { class: "stack", onsubmit },
      queueBanner(this.key || this.prefix), this.#nameField, this.#news, this.#lock, this.#facts, this.#value.element,
      h("div", { class: "pair" }, field("Content type", this.#type), field("Time to live", this.#ttl)),
      this.#notice, this.#actions));
    if (hadFocus) this.element.focus({ preventScroll: true });
  }

  /**
   * Fields that were not edited keep what is stored. If nothing was edited, the value is written as it is shown.
   * @param {ValueField} mine @param {StoredRecord | undefined} replaced
   */
  #writeOver(mine, replaced) {
    const opened = this.#record;
    const kept = opened && replaced;
    const untypedTtl = kept ? "keep" : opened?.ttlMs ? `${opened.ttlMs}ms` : "forever";
    return {
      value: kept && !mine.isEdited() && this.#hasEditedSettings() ? kept.value : mine.value(),
      type: kept && this.#type.value === opened.type ? kept.type : this.#type.value.trim(),
      ttl: parseKey(this.#ttl.value.replace(/\s/g, "")) || untypedTtl,
      etag: replaced?.etag,
    };
  }

  /** @param {StoredRecord | undefined} replaced The version that the user has agreed to replace. */
  async #save(replaced) {
    const mine = this.#value;
    if (this.#isSaving || !mine) return;
    const key = this.key || parseKey(this.#name.value);
    this.#isSaving = this.#name.readOnly = true;
    this.#requests++;
    patch(this.#notice);
    this.#draw();
    try {
      if (key.length > MAX_KEY_BYTES) throw new Error(`The key has ${key.length} bytes. The limit is ${MAX_KEY_BYTES}.`);
      const value = mine.value();
      await this.#write(key, mine, replaced).catch((error) => (statusOf(error) === 412 ? this.#showConflict(key, value) : Promise.reject(error)));
    } catch (error) {
      if (this.element.isConnected) patch(this.#notice, banner("bad", messageOf(error)));
      else toast(`Saving ${showKey(key)} failed. ${messageOf(error)}`);
    }
    this.#isSaving = this.#name.readOnly = false;
    this.#draw();
  }

  /**
   * What the user types meanwhile stays, as an edit of the new version.
   * @param {Key} key @param {ValueField} mine @param {StoredRecord | undefined} replaced
   */
  async #write(key, mine, replaced) {
    const write = this.#writeOver(mine, replaced);
    const sent = { value: mine.value(), type: this.#type.value, ttl: this.#ttl.value };
    if (replaced?.lease && write.ttl !== "keep" && !(await confirmDetach(replaced.lease))) return;
    await writeRecord(key, write);
    this.#onChange();
    const stored = await readRecord(key).catch(() => null);
    // Unless the read finds this write, the old version stays the condition, so the next save shows a conflict.
    this.#record = stored && isSameBytes(stored.value, write.value) ? stored : replaced && { ...replaced, value: write.value, type: write.type };
    this.#latest = this.#record;
    mine.stored = sent.value;
    const hasTyped = mine.isEdited() || this.#type.value !== sent.type || this.#ttl.value !== sent.ttl;
    if (this.#type.value === sent.type) this.#type.value = this.#record?.type ?? write.type;
    if (this.#ttl.value === sent.ttl) this.#ttl.value = "";
    const isNew = !this.key;
    this.key = key;
    if (hasTyped || stored === null || (stored && isSameBytes(stored.value, sent.value))) this.#draw();
    else this.#fill(stored);
    if (isNew && this.element.isConnected) location.hash = keysLink(this.prefix, key);
    toast(`Saved ${showKey(key)}`);
  }

  /** @param {Key} [key] The one to open next. */
  #leave(key) {
    this.#value = undefined;
    if (this.element.isConnected) location.hash = keysLink(this.prefix, key);
  }

  /** @param {Key} key @param {Uint8Array} mine */
  async #showConflict(key, mine) {
    if (!this.element.isConnected) throw new Error("Someone else changed the key.");
    const stored = await readRecord(key);
    this.#notice.replaceChildren(conflictBanner({
      opened: this.#record,
      stored,
      mine,
      fileName: this.#fileName(),
      overwrite: () => this.#save(stored),
      discard: () => (this.key ? (this.#fill(stored), this.refresh()) : this.#leave(key)),
    }));
    this.#notice.scrollIntoView({ block: "nearest" });
  }

  /** @param {StoredRecord} record */
  async #delete(record) {
    let wasGone = false;
    const explain = async (/** @type {unknown} */ error) => {
      if (statusOf(error) !== 412) throw error;
      wasGone = !(await readRecord(this.key));
      if (!wasGone) throw new Error("The key has changed since you opened it, and was not deleted.");
    };
    const isDone = await confirmAction({
      title: "Delete this key?",
      body: [h("pre", {}, showKey(this.key)), h("p", {}, "This cannot be undone.")],
      verb: "Delete",
      isDestructive: true,
      run: () => deleteRecord(this.key, record.etag).catch(explain),
    });
    if (!isDone) return this.refresh();
    toast(`${wasGone ? "Already deleted:" : "Deleted"} ${showKey(this.key)}`);
    this.#onChange();
    this.#leave();
  }
}
