// Keeps a view current while the page is visible.

import { messageOf, signedOut, sleep } from "./api.js";
import { banner, h, patch, placeholder } from "./dom.js";

/**
 * Calls `refresh` at once, and `intervalMs` after each end, until the result is aborted or the user signs out.
 * @param {number} intervalMs
 * @param {(stopped: AbortSignal) => unknown} refresh
 * @param {(error?: unknown) => void} [onStale] Called after a failure, and without an error when a hidden page skips a refresh.
 */
export function poll(intervalMs, refresh, onStale) {
  const polling = new AbortController();
  (async (signal) => {
    while (!signal.aborted) {
      try {
        await (document.hidden ? onStale?.() : refresh(signal));
      } catch (error) {
        if (!signal.aborted) onStale?.(error);
      }
      await sleep(intervalMs);
    }
  })(AbortSignal.any([polling.signal, signedOut]));
  return polling;
}

/**
 * Says why a refresh has failed.
 * @param {unknown} error @param {boolean} showsOldData
 */
export function outage(error, showsOldData) {
  return banner("bad", h("b", {}, "No current data. "), messageOf(error), showsOldData && " What you see is out of date.", " Retrying…");
}

/** A part of a view that refreshes itself, and is dimmed whenever its content is not current. */
export class Polled {
  #problem = h("div");
  #content = h("div", { class: "stack" });
  element = h("div", { class: "stack" }, this.#problem, this.#content);
  /** @type {AbortController | undefined} */
  #polling;
  #hasData = false;

  /**
   * Starts over, so that no late reply replaces a newer one.
   * @param {number} intervalMs @param {(stopped: AbortSignal) => Promise<import("./dom.js").Child[]>} load
   */
  start(intervalMs, load) {
    this.stop();
    this.#polling = poll(intervalMs, async (stopped) => {
      const children = await load(stopped);
      stopped.throwIfAborted();
      patch(this.#problem);
      patch(this.#content, ...children);
      this.#content.classList.remove("stale");
      this.#hasData = true;
    }, (error) => {
      if (error) patch(this.#problem, outage(error, this.#hasData));
      if (error && !this.#hasData) patch(this.#content);
      this.#content.classList.add("stale");
    });
  }

  stop() {
    this.#polling?.abort();
    this.#content.classList.add("stale");
  }

  /**
   * Replaces the content until the next refresh.
   * @param {string} text
   */
  clear(text) {
    patch(this.#problem);
    patch(this.#content, placeholder(text));
    this.#hasData = false;
  }
}
