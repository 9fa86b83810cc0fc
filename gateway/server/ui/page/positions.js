// Takes Back and Forward to the page of a list, and the scroll position, that the user has left. The browser cannot: the content comes later.
// The history has only a number for each entry, because a cursor contains a key, and must not outlast a sign-out.

import { onSignOut, signedOut } from "./api.js";

/** @typedef {{page: unknown, tops: number[]}} Position `tops`: of each of scrollers(). */

const KEPT_POSITIONS = 100;

const scrollers = () => [document.documentElement, ...document.querySelectorAll(".entries, .scroll")];

export class Positions {
  /** @type {Map<number, Position>} */
  #byEntry = new Map();
  #entry = 0;
  /** @type {number[]} */
  #wantedTops = [];
  #growth = new MutationObserver(() => this.#scroll());

  constructor() {
    history.scrollRestoration = "manual";
    for (const event of ["wheel", "keydown", "pointerdown"]) addEventListener(event, () => this.#growth.disconnect(), { signal: signedOut });
    onSignOut(() => this.#growth.disconnect());
  }

  /**
   * Call it when the URL has changed, and the old view is still shown. Returns the position of the new entry, if it was visited before.
   * @param {unknown} page That of the old view.
   */
  leave(page) {
    this.#growth.disconnect();
    this.#byEntry.delete(this.#entry);
    this.#byEntry.set(this.#entry, { page, tops: scrollers().map((element) => element.scrollTop) });
    if (this.#byEntry.size > KEPT_POSITIONS) this.#byEntry.delete([...this.#byEntry.keys()][0]);
    if (typeof history.state !== "number") history.replaceState(Math.random(), "");
    this.#entry = history.state;
    return this.#byEntry.get(this.#entry);
  }

  /**
   * Scrolls as soon as the content is long enough, unless the user acts first.
   * @param {Position} position
   */
  restore({ tops }) {
    this.#wantedTops = tops;
    this.#growth.observe(document.body, { childList: true, subtree: true });
    this.#scroll();
  }

  #scroll() {
    const elements = scrollers();
    this.#wantedTops.forEach((top, index) => elements[index]?.scrollTo({ top }));
    if (this.#wantedTops.every((top, index) => Math.abs(elements[index]?.scrollTop - top) < 1)) this.#growth.disconnect();
  }
}
