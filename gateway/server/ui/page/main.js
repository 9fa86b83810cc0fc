// Starts the dashboard, and shows the view that the URL names.

import { endSession, onSignOut, session, signedOut } from "./api.js";
import { ClusterView } from "./cluster/view.js";
import { confirmAction } from "./dialog.js";
import { find, h } from "./dom.js";
import { startHeartbeat } from "./heartbeat.js";
import { KeysView } from "./keys/view.js";
import { LeasesView } from "./leases/view.js";
import { askForToken, logIn } from "./login.js";
import { Positions } from "./positions.js";
import { QueuesView } from "./queues/view.js";
import { parseRoute } from "./route.js";
import { startTheme } from "./theme.js";
import { forgetAllTokens, getToken } from "./token.js";

/**
 * Removes all that the user was allowed to see. It needs no reply from the node, which may be frozen.
 * @param {HTMLElement} main
 */
async function showSignedOut(main) {
  endSession();
  find("nav").hidden = find("#sign-out").hidden = true;
  find("#sign-out").onclick = null;
  find("#account").replaceChildren();
  find("#toasts").replaceChildren();
  document.title = "distri-kv";
  history.replaceState(null, "", "#/");
  await askForToken(main);
  location.reload();
}

/**
 * Follows a sign-out in another tab. A page in the back-forward cache gets no storage event, but checks before it is shown again.
 * @param {HTMLElement} main
 */
function watchToken(main) {
  for (const event of ["storage", "pageshow"]) addEventListener(event, () => getToken() || showSignedOut(main), { signal: signedOut });
}

/** @param {Account} account @param {() => void} signOut */
function showAccount(account, signOut) {
  find("nav").hidden = false;
  find("#to-cluster").hidden = account.role === "user";
  find("#to-leases").hidden = account.role !== "admin";
  if (!account.name) return;
  find("#account").textContent = account.name === account.role ? account.name : `${account.name} (${account.role})`;
  find("#sign-out").hidden = !getToken();
  find("#sign-out").onclick = () => signOut();
}

function confirmDiscard() {
  const body = [h("p", {}, "The value that you edited has not been saved.")];
  return confirmAction({ title: "Discard your changes?", body, verb: "Discard", isDestructive: true });
}

/**
 * The first view is the default.
 * @param {HTMLElement} main
 * @param {Map<string, View>} views
 */
function followUrl(main, views) {
  /** @type {View | undefined} */
  let shown;
  let shownHash = "";
  const positions = new Positions();
  async function navigate() {
    const hash = location.hash || "#/";
    const route = parseRoute(hash);
    if (shown?.wouldDiscard(route) && !(await confirmDiscard())) return history.replaceState(null, "", signedOut.aborted ? "#/" : shownHash);
    if (hash !== (location.hash || "#/")) history.replaceState(null, "", hash); // it changed behind the dialog
    shownHash = hash;
    const position = positions.leave(shown?.page?.());
    const section = views.has(route.section) ? route.section : [...views.keys()][0];
    for (const name of views.keys()) find(`#to-${name}`).setAttribute("aria-current", name === section ? "page" : "false");
    const view = /** @type {View} */ (views.get(section));
    if (view !== shown) {
      shown?.hide();
      main.replaceChildren(view.element);
      scrollTo(0, 0);
    }
    shown = view;
    view.show(route, position?.page);
    if (position) positions.restore(position);
  }
  addEventListener("hashchange", navigate, { signal: signedOut });
  addEventListener("beforeunload", (event) => shown?.wouldDiscard() && event.preventDefault(), { signal: signedOut });
  onSignOut(() => shown?.hide());
  navigate();
  return {
    showAgain: () => shown?.show(parseRoute(shownHash), shown.page?.()),
    mayLeave: async () => !shown?.wouldDiscard() || confirmDiscard(),
  };
}

async function start() {
  startTheme();
  const main = find("main");
  const account = await logIn(main);
  session.addEventListener("unauthenticated", () => location.reload(), { once: true }); // logIn() then gets the reason
  if (getToken()) watchToken(main);
  /** @type {Map<string, View>} */
  const views = new Map();
  if (account.role !== "user") views.set("cluster", new ClusterView(account));
  views.set("keys", new KeysView(account));
  views.set("queues", new QueuesView(account));
  if (account.role === "admin") views.set("leases", new LeasesView());
  const { showAgain, mayLeave } = followUrl(main, views);
  /** @param {string} [nextUrl] */
  async function signOut(nextUrl) {
    if (!(await mayLeave())) return;
    forgetAllTokens();
    showSignedOut(main);
    if (nextUrl) location.assign(nextUrl);
  }
  showAccount(account, signOut);
  startHeartbeat(account, showAgain, signOut);
}

start();
