// Confirmations and short notifications.

import { ApiError, messageOf, signedOut } from "./api.js";
import { banner, button, find, h, patch } from "./dom.js";

const TOAST_MS = 5000;

/** @param {string} text */
export function toast(text) {
  if (signedOut.aborted) return;
  const element = h("div", { class: "toast" }, text);
  find("#toasts").append(element);
  setTimeout(() => element.remove(), TOAST_MS);
}

/**
 * @typedef {object} Confirmation
 * @property {string} title
 * @property {HTMLElement[]} body
 * @property {string} verb The label of the confirming button.
 * @property {string} [refusal] The label of the other one, where "Cancel" would mislead.
 * @property {boolean} [isDestructive]
 * @property {string} [doubt] Says what is unknown after a timeout, in place of the node's message, which speaks of a key.
 * @property {(closed: AbortSignal) => Promise<boolean>} [prepare] Runs first. The button works once it returns true.
 * @property {(closed: AbortSignal) => Promise<unknown>} [run] Runs when confirmed. After an error, the dialog shows it and stays.
 */

/**
 * Shows a modal dialog, with the focus on Cancel.
 * @param {Confirmation} confirmation
 * @returns {Promise<boolean>} Whether it was confirmed, and `run` succeeded.
 */
export function confirmAction({ title, body, verb, refusal = "Cancel", isDestructive, doubt, prepare, run }) {
  const closed = new AbortController();
  const problem = h("div");
  const report = (/** @type {unknown} */ error) => patch(problem, banner("bad", messageOf(error)));
  const cancel = button(refusal, () => dialog.close(), { autofocus: true });
  const accept = button(verb, confirmed, { class: isDestructive ? "danger" : "primary", disabled: !!prepare });
  const dialog = h("dialog", { "aria-label": title }, h("h2", {}, title), ...body, problem, h("footer", {}, cancel, accept));

  async function confirmed() {
    accept.disabled = true;
    cancel.textContent = "Close"; // closing does not undo what has been sent
    patch(problem);
    try {
      await run?.(closed.signal);
      dialog.close("confirmed");
    } catch (error) {
      if (closed.signal.aborted) return;
      const isInDoubt = doubt && error instanceof ApiError && error.status === 504;
      report(isInDoubt ? `${error.shard ? `Shard ${error.shard}` : "A shard"} did not answer in time. ${doubt}` : error);
      accept.disabled = false;
      accept.focus();
    }
  }

  signedOut.addEventListener("abort", () => (dialog.close(), dialog.remove()), { signal: closed.signal });
  document.body.append(dialog);
  dialog.showModal();
  prepare?.(closed.signal).then((isReady) => (accept.disabled = !isReady), report);
  return new Promise((resolve) => {
    dialog.onclose = () => {
      closed.abort();
      dialog.remove();
      resolve(dialog.returnValue === "confirmed");
    };
  });
}
