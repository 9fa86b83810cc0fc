// The field that shows and edits a value. An unedited value keeps its exact bytes.

import { messageOf } from "../api.js";
import { banner, button, h, patch } from "../dom.js";
import { size } from "../format.js";
import { EDITABLE_BYTES, formatsOf, parseValue, showValue } from "./formats.js";
import { MAX_VALUE_BYTES } from "./store.js";

/** @typedef {import("./formats.js").Format} Format */

export class ValueField {
  #tabs = h("div", { class: "segments", role: "group", "aria-label": "Format" });
  #note = h("div");
  #area = h("textarea", { name: "value", "aria-label": "Value", spellcheck: "false", autocapitalize: "off", rows: 12 });
  #bytes;
  #isWritable;
  /** @type {Format} */
  #format = "Text";
  /** The text of `#bytes`. */
  #shown = "";
  #isReplaced = false;

  /** @param {Uint8Array} value @param {boolean} isWritable @param {string} fileName For a download. */
  constructor(value, isWritable, fileName) {
    this.#bytes = value;
    this.#isWritable = isWritable;
    /** @type {HTMLInputElement} */
    const picker = h("input", { type: "file", hidden: true, onchange: () => this.#load(picker.files?.[0]) });
    const files = h("span", { class: "chips" },
      isWritable && button("Upload", () => picker.click(), { class: "small" }),
      button("Download", () => this.#guarded(() => this.#download(fileName)), { class: "small" }), picker);
    this.element = h("div", { class: "stack tight" }, h("div", { class: "bar" }, this.#tabs, files), this.#note, this.#area);
    this.#area.oninput = () => this.#drawTabs();
    this.#show(formatsOf(value)[0]);
  }

  isEdited() {
    return this.#isReplaced || this.#area.value !== this.#shown;
  }

  /**
   * Throws if the text is not in the chosen format.
   * @param {Format} format
   */
  value(format = this.#format) {
    return this.#area.value === this.#shown ? this.#bytes : parseValue(this.#area.value, format, this.#bytes);
  }

  /** @param {Format} format */
  #show(format) {
    const isPartial = this.#bytes.length > EDITABLE_BYTES[format];
    this.#format = format;
    this.#area.value = showValue(this.#bytes, format);
    this.#shown = this.#area.value; // the field normalizes line ends
    this.#area.readOnly = isPartial || !this.#isWritable;
    patch(this.#note, isPartial && banner("info", `Showing the first ${size(EDITABLE_BYTES[format])}. To edit this value, download and upload it.`));
    this.#drawTabs();
  }

  #drawTabs() {
    const possible = this.#area.value === this.#shown ? formatsOf(this.#bytes) : undefined;
    patch(this.#tabs, .../** @type {Format[]} */ (["Text", "JSON", "Hex"]).map((format) =>
      button(format, () => this.#guarded(() => this.#switchTo(format)), {
        "aria-pressed": String(format === this.#format),
        disabled: possible?.includes(format) === false,
      })));
  }

  /** @param {Format} format */
  #switchTo(format) {
    const bytes = this.value(this.#format === "JSON" ? "Text" : this.#format);
    if (!formatsOf(bytes).includes(format)) throw new Error(`This value cannot be shown as ${format}.`);
    this.#isReplaced = this.isEdited();
    this.#bytes = bytes;
    this.#show(format);
  }

  /** @param {File | undefined} file */
  #load(file) {
    return file && this.#guarded(async () => {
      if (file.size > MAX_VALUE_BYTES) throw new Error(`The file has ${size(file.size)}. A value can have ${size(MAX_VALUE_BYTES)} at most.`);
      this.#bytes = new Uint8Array(await file.arrayBuffer());
      this.#isReplaced = true;
      this.#show(formatsOf(this.#bytes)[0]);
    });
  }

  /** @param {string} fileName */
  #download(fileName) {
    const url = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (this.value())], { type: "application/octet-stream" }));
    h("a", { href: url, download: fileName }).click();
    setTimeout(() => URL.revokeObjectURL(url), 60_000);
  }

  /** @param {() => unknown} action */
  async #guarded(action) {
    try {
      await action();
    } catch (error) {
      patch(this.#note, banner("bad", messageOf(error)));
    }
  }
}
