// Asks the node every second who the user is. So the page notices a node that has died or frozen, new grants, and the end of a token.

import { abortRequests, getJson, messageOf, onSignOut, site, statusOf } from "./api.js";
import { banner, button, find, h, patch } from "./dom.js";
import { poll } from "./poll.js";
import { getToken } from "./token.js";

const BEAT_MS = 1000;
const SILENT_AFTER_MS = 3000;
/** Then all requests fail, so that nobody waits for a frozen node. */
const GIVE_UP_MS = 10_000;
const SITE_REFRESH_MS = 30_000;

/** @param {HTMLElement} [warning] Without one, the page is current again. */
function markStale(warning) {
  patch(find("#connection"), warning);
  find("main").classList.toggle("disconnected", !!warning);
}

/**
 * Another node's page cannot end the sign-in here. So a user with a token gets buttons, which cannot be followed without `leave`.
 * @param {((url: string) => void) | undefined} leave
 */
function silenceBanner(leave) {
  const links = site.nodes.filter(({ name }) => name !== site.nodeName).flatMap(({ name, http }, index) => {
    const url = `${location.protocol}//${http}/ui/${location.hash}`;
    return [index > 0 ? ", " : leave ? " Sign out and open another node: " : " Open another node: ",
      leave ? button(name, () => leave(url), { class: "small" }) : h("a", { href: url }, name)];
  });
  return banner("bad", h("b", {}, site.silence()), " What you see may be out of date.", ...links);
}

/**
 * Only a monitor may ask a node for its name. Others know it unless they use a proxy or an alias.
 * @param {Account} account
 */
async function learnSite({ role }) {
  site.nodes = /** @type {Topology} */ (await getJson("v1/topology")).nodes;
  site.nodeName = role === "user" ? site.nodes.find(({ http }) => http === location.host)?.name : (await getJson("v1/status")).node;
}

/** @param {Account} account Is kept current. @param {() => void} onNewGrants @param {(url: string) => void} signOutAndOpen */
export function startHeartbeat(account, onNewGrants, signOutAndOpen) {
  const markSilent = () => markStale(silenceBanner(getToken() ? signOutAndOpen : undefined));
  onSignOut(() => markStale());
  const learning = poll(SITE_REFRESH_MS, () => learnSite(account));
  const beating = poll(BEAT_MS, async () => {
    const timers = [setTimeout(markSilent, SILENT_AFTER_MS), setTimeout(abortRequests, GIVE_UP_MS)];
    /** @type {Account} */
    const { role, grants } = await getJson("v1/whoami").finally(() => timers.forEach(clearTimeout));
    markStale();
    if (role !== account.role) {
      account.role = role; // a user with an unsaved edit is asked only once
      location.reload();
    } else if (JSON.stringify(grants) !== JSON.stringify(account.grants)) {
      account.grants = grants;
      onNewGrants();
    }
  }, (error) => {
    if (statusOf(error) === 0) markSilent();
    if (statusOf(error) !== 401) return;
    markStale(banner("bad", `${messageOf(error)} Reload the page to sign in.`));
    beating.abort(); // the node logs each refusal
    learning.abort();
  });
}
