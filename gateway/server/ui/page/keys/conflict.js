// Explains why a conditional write failed, and what each choice would do.

import { isSameBytes } from "../bytes.js";
import { banner, button, download, h } from "../dom.js";
import { duration } from "../format.js";
import { difference } from "./difference.js";

/** @typedef {import("./store.js").StoredRecord} StoredRecord */

/**
 * @typedef {object} Conflict
 * @property {StoredRecord | undefined} opened What the user began with.
 * @property {StoredRecord | undefined} stored
 * @property {Uint8Array} mine
 * @property {string} fileName For a download.
 * @property {() => unknown} overwrite
 * @property {() => unknown} discard
 */

/** @param {StoredRecord} stored */
function settingsOf({ type, ttlMs, lease }) {
  const end = lease ? `is attached to lease ${lease}` : ttlMs ? `expires in ${duration(ttlMs)}` : "never expires";
  return `The stored key has ${type ? `the content type ${type}` : "no content type"}, and ${end}.`;
}

/** @param {Conflict} conflict @returns {[string, ...import("../dom.js").Child[]]} A heading and the details. */
function explanation({ opened, stored, mine }) {
  if (!stored) {
    return ["This key was deleted, or has expired.",
      !!opened?.lease && "A new key is not attached to its lease. ",
      !!opened?.ttlMs && `Unless you enter a time to live, it gets the one that it had when you opened it: ${duration(opened.ttlMs)}.`];
  }
  if (!opened) {
    return ["This key already exists.", `${settingsOf(stored)} `,
      ...(isSameBytes(stored.value, mine) ? ["Its value equals yours."] : ["Overwriting changes its value like this:", difference(stored.value, mine)])];
  }
  return ["Someone else changed this key.", `${settingsOf(stored)} `,
    ...(isSameBytes(opened.value, stored.value) ? ["Its value is unchanged."]
      : ["Overwrite discards these changes of theirs, unless you edited only the content type or the time to live:", difference(opened.value, stored.value)])];
}

/** @param {Conflict} conflict */
export function conflictBanner(conflict) {
  const { stored, fileName, overwrite, discard } = conflict;
  const [heading, ...details] = explanation(conflict);
  return banner("warning", h("b", {}, heading), " Your edit was not saved. ", ...details,
    h("span", { class: "chips" },
      button(stored ? "Overwrite" : "Create it again", overwrite, { class: "small danger" }),
      button("Discard my edit", discard, { class: "small" }),
      stored && button("Download the stored value", () => download(stored.value, fileName), { class: "small" })));
}
