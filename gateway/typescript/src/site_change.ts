// When a client follows a URL to another site. The cluster may have changed its addresses, but a copy may also have started at that URL.
// So no URL may lead to the client's own site.
import { Stopwatch } from "./time.js";

/** For a late answer from the client's own site. */
const LAST_ANSWER_MS = 1000;

/** Create it when a node reports another site, and drop it when a node of the client's own site answers. */
export class SiteChange {
  readonly #failed = new Set<string>();
  #sinceAllFailed: Stopwatch | undefined;

  noteFailedCheck(node: string): void {
    this.#failed.add(node);
  }

  isDue(urls: readonly string[]): boolean {
    if (urls.every((url) => this.#failed.has(url))) this.#sinceAllFailed ??= new Stopwatch();
    return (this.#sinceAllFailed?.elapsedMs ?? 0) >= LAST_ANSWER_MS;
  }
}
