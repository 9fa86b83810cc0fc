// The field that shows and edits a value. An unedited value keeps its exact bytes.

import { messageOf } from "../api.js";
import { isSameBytes } from "../bytes.js";
import { banner, button, download, h, patch } from "../dom.js";
import { size } from "../format.js";
import { EDITABLE_BYTES, formatsOf, isIndented, isJson, parseValue, showValue } from "./formats.js";
import { MAX_VALUE_BYTES } from "./store.js";

/** @typedef {import("./formats.js").Format} Format */

export class ValueField {
  #tabs = h("div", { class: "segments", role: "group", "aria-label": "Format" });
  #note = h("div");
  #area = h("textarea", { name: "value", "aria-label": "Value", spellcheck: "false", autocapitalize: "off", rows: 12 });
  #bytes;
  /** What counts as not edited. */
  stored;
  #isWritable;
  /** @type {Format} */
  #format = "Text";
  /** The text of `#bytes`. */
  #shown = "";

  /** @param {Uint8Array} value @param {boolean} isWritable @param {() => string} fileName For a download. */
  constructor(value, isWritable, fileName) {
    this.#bytes = this.stored = value;
    this.#isWritable = isWritable;
    /** @type {HTMLInputElement} */
    const picker = h("input", { type: "file", hidden: true, onchange: () => (this.#load(picker.files?.[0]), (picker.value = "")) });
    const files = h("span", { class: "chips" },
      isWritable && button("Upload", () => picker.click(), { class: "small" }),
      button("Download", () => this.#guarded(() => download(this.value(), fileName())), { class: "small" }), picker);
    this.element = h("div", { class: "stack tight" }, h("div", { class: "bar" }, this.#tabs, files), this.#note, this.#area);
    this.#area.oninput = () => this.#drawTabs();
    this.#show(formatsOf(value)[0]);
  }

  isEdited() {
    try {
      return !isSameBytes(this.value(), this.stored);
    } catch {
      return true;
    }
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
    patch(this.#note, isPartial && banner("info", `Showing the first ${size(EDITABLE_BYTES[format])}. To edit this value, download and upload it.`),
      this.#isWritable && isIndented(this.#bytes, format) && h("p", { class: "muted" }, "Shown indented, and saved on one line. To change the layout, switch to Text."));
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
    const bytes = this.value(this.#format === "JSON" && !isJson(this.#area.value) ? "Text" : this.#format);
    if (!formatsOf(bytes).includes(format)) throw new Error(`This value cannot be shown as ${format}.`);
    this.#bytes = bytes;
    this.#show(format);
  }

  /** @param {File | undefined} file */
  #load(file) {
    return file && this.#guarded(async () => {
      if (file.size > MAX_VALUE_BYTES) throw new Error(`The file has ${size(file.size)}. A value can have ${size(MAX_VALUE_BYTES)} at most.`);
      this.#bytes = new Uint8Array(await file.arrayBuffer());
      this.#show(formatsOf(this.#bytes)[0]);
    });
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
