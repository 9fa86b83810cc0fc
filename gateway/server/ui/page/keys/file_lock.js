// The locks of /v1/files, which Terraform takes. The lock of KEY is the record KEY.lock{KEY}.

import { decodeUtf8, showKey } from "../bytes.js";
import { banner, h } from "../dom.js";
import { keysLink } from "../route.js";

/** @param {Key} key */
export const lockOf = (key) => `${key}.lock{${key}}`;

/**
 * The key whose lock begins with `start`, if that reaches into the braces.
 * @param {Key} start
 */
export function lockedKeyOf(start) {
  const at = start.lastIndexOf(".lock{");
  return at > 0 && lockOf(start.slice(0, at)).startsWith(start) ? start.slice(0, at) : undefined;
}

/** @param {Uint8Array} lock */
function holderOf(lock) {
  try {
    const { Who, Created, ID } = JSON.parse(decodeUtf8(lock) ?? "");
    return [Who && ` by ${Who}`, Created && ` since ${new Date(Created).toLocaleString()}`, ID && `, with the ID ${ID}`].filter(Boolean).join("");
  } catch {
    return "";
  }
}

/**
 * Explains a key that is a lock, or has one.
 * @param {Key} key @param {Key} prefix That of the list. @param {Uint8Array} lock
 */
export function lockBanner(key, prefix, lock) {
  const locked = lockedKeyOf(key);
  return locked
    ? banner("warning", "This is the lock of ", h("a", { href: keysLink(prefix, locked) }, showKey(locked)),
      `, taken${holderOf(lock)}. If you delete it, its holder can no longer save.`)
    : banner("warning", `This key is locked${holderOf(lock)}. Save and Delete ignore the lock, and its holder may overwrite your change. `,
      h("a", { href: keysLink(prefix, lockOf(key)) }, "Show the lock"));
}
