// A live feed of the changes under a prefix. It reads /v1/watch with fetch(), because EventSource cannot send a token.

import { messageOf, request, sleep, statusOf } from "../api.js";
import { keyOfJson, showKey } from "../bytes.js";
import { badge, card, h, patch, placeholder } from "../dom.js";
import { clock } from "../format.js";
import { keysLink } from "../route.js";
import { lockedKeyOf } from "./file_lock.js";

const KEPT_EVENTS = 50;
/** However busy the keys are, the page is updated only this often. */
const REDRAW_MS = 500;
const RECONNECT_MS = 1000;
/** A node that misses so many heartbeats counts as frozen. */
const MISSED_HEARTBEATS = 3;

/**
 * Yields the fields of each server-sent event and heartbeat. Ends if the heartbeats that the node has announced stop.
 * @param {Response} response
 */
async function* eventsOf(response) {
  const reader = /** @type {ReadableStream<Uint8Array>} */ (response.body).getReader();
  const decoder = new TextDecoder();
  const patienceMs = MISSED_HEARTBEATS * Number(response.headers.get("X-Heartbeat-Ms"));
  const read = () => {
    const timer = patienceMs > 0 ? setTimeout(() => reader.cancel(), patienceMs) : undefined;
    return reader.read().finally(() => clearTimeout(timer));
  };
  let unread = "";
  for (let chunk = await read(); !chunk.done; chunk = await read()) {
    const blocks = (unread + decoder.decode(chunk.value, { stream: true })).split("\n\n");
    unread = blocks.pop() ?? "";
    for (const block of blocks) {
      const fields = block.split("\n").map((line) => /^(\w+): ?(.*)$/s.exec(line)?.slice(1) ?? ["", ""]);
      yield /** @type {{event?: string, data?: string, id?: string, unreachable?: string}} */ (Object.fromEntries(fields));
    }
  }
}

export class LiveFeed {
  element = h("div", { class: "live" });
  #stopped = new AbortController();
  #state = badge("plain", "Connecting");
  /**
   * Newest first. A gap has a message instead of a key.
   * @type {{time: number, event: string, key?: Key, message?: string}[]}
   */
  #events = [];
  #hasNews = false;
  #hasOpenKeyChanged = false;
  /**
   * The key in the editor.
   * @type {Key | undefined}
   */
  openKey;

  /** @param {Key} prefix @param {(hasOpenKeyChanged: boolean) => Promise<unknown>} onChanges */
  constructor(prefix, onChanges) {
    this.prefix = prefix;
    this.#draw();
    this.#watch();
    this.#publish(onChanges);
  }

  stop() {
    this.#stopped.abort();
    this.element.remove();
  }

  /** Resumes where it left off, so a lost connection loses no event. */
  async #watch() {
    const { signal } = this.#stopped;
    /** @type {string | undefined} */
    let after;
    while (!signal.aborted) {
      const ended = new AbortController();
      const end = () => ended.abort();
      signal.addEventListener("abort", end);
      try {
        const response = await request("GET", "v1/watch", { prefix: this.prefix, keys_only: "true", after }, { signal: ended.signal });
        let isOpen = false;
        for await (const { event, data, id, unreachable } of eventsOf(response)) {
          if (event) this.#take(event, JSON.parse(data ?? "{}"));
          after = id ?? after;
          isOpen ||= event === "open";
          if (unreachable) this.#setState(badge("warning", `Cannot reach ${unreachable}`));
          else if (event ? event === "open" : isOpen) this.#setState(badge("good", "Watching"));
        }
      } catch (error) {
        if ([400, 403].includes(statusOf(error) ?? 0)) return this.#setState(badge("bad", messageOf(error)));
      } finally {
        signal.removeEventListener("abort", end);
        end();
      }
      this.#setState(badge("warning", "Reconnecting"));
      await sleep(RECONNECT_MS);
    }
  }

  /** @param {string} event @param {{key?: string, key_b64?: string, message?: string, expired?: boolean}} data */
  #take(event, data) {
    const key = event === "put" || event === "delete" ? keyOfJson(data.key, data.key_b64) : undefined;
    this.#hasNews = true;
    this.#hasOpenKeyChanged ||= key === undefined || key === this.openKey || (!!this.openKey && lockedKeyOf(key) === this.openKey);
    if (key === undefined && event !== "gap") return;
    this.#events.unshift({ time: Date.now(), event: data.expired ? "expired" : event, key, message: data.message });
    if (this.#events.length > KEPT_EVENTS) this.#events.pop();
  }

  /** @param {(hasOpenKeyChanged: boolean) => Promise<unknown>} onChanges */
  async #publish(onChanges) {
    while (!this.#stopped.signal.aborted) {
      if (this.#hasNews && !document.hidden) {
        const hasOpenKeyChanged = this.#hasOpenKeyChanged;
        this.#hasNews = this.#hasOpenKeyChanged = false;
        this.#draw();
        await onChanges(hasOpenKeyChanged);
      }
      await sleep(REDRAW_MS);
    }
  }

  /** @param {HTMLSpanElement} state */
  #setState(state) {
    this.#state = state;
    this.#draw();
  }

  #draw() {
    const items = this.#events.map(({ time, event, key, message }) => h("li", { "data-id": `${time} ${key}` },
      badge(event === "put" ? "info" : event === "delete" ? "bad" : "warning", event),
      key === undefined ? h("span", {}, message) : h("a", { class: "mono", href: keysLink(this.prefix, key) }, showKey(key)),
      h("time", { class: "muted" }, clock(time))));
    patch(this.element, card("Live changes", this.#state.cloneNode(true),
      items.length === 0 ? placeholder("Changes appear here as they happen.") : h("ul", { class: "rows" }, ...items)));
  }
}
