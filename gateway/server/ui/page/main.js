// Starts the dashboard, and shows the view that the URL names.

import { session, setToken } from "./api.js";
import { ClusterView } from "./cluster/view.js";
import { confirmAction } from "./dialog.js";
import { find, h } from "./dom.js";
import { startHeartbeat } from "./heartbeat.js";
import { KeysView } from "./keys/view.js";
import { LeasesView } from "./leases/view.js";
import { logIn } from "./login.js";
import { QueuesView } from "./queues/view.js";
import { parseRoute } from "./route.js";
import { startTheme } from "./theme.js";

/** Reloading drops everything that the user was allowed to see. A user with an unsaved edit may stay, and then needs the token. */
function signOut() {
  addEventListener("pagehide", () => setToken(null));
  location.reload();
}

/** @param {Account} account */
function showAccount(account) {
  find("nav").hidden = false;
  find("#to-cluster").hidden = account.role === "user";
  find("#to-leases").hidden = account.role !== "admin";
  if (!account.name) return;
  find("#account").textContent = account.name === account.role ? account.name : `${account.name} (${account.role})`;
  find("#sign-out").hidden = false;
  find("#sign-out").onclick = signOut;
}

function confirmDiscard() {
  const body = [h("p", {}, "The value that you edited has not been saved.")];
  return confirmAction({ title: "Discard your changes?", body, verb: "Discard", isDestructive: true });
}

/**
 * The first view is the default. Returns a function that shows the current view again.
 * @param {HTMLElement} main
 * @param {Map<string, View>} views
 */
function followUrl(main, views) {
  /** @type {View | undefined} */
  let shown;
  let shownHash = "";
  async function navigate() {
    const hash = location.hash || "#/";
    const route = parseRoute(hash);
    if (shown?.wouldDiscard(route) && !(await confirmDiscard())) return history.replaceState(null, "", shownHash);
    if (hash !== (location.hash || "#/")) history.replaceState(null, "", hash); // it changed behind the dialog
    shownHash = hash;
    const section = views.has(route.section) ? route.section : [...views.keys()][0];
    for (const name of views.keys()) find(`#to-${name}`).setAttribute("aria-current", name === section ? "page" : "false");
    const view = /** @type {View} */ (views.get(section));
    if (view !== shown) {
      shown?.hide();
      main.replaceChildren(view.element);
    }
    shown = view;
    view.show(route);
  }
  addEventListener("hashchange", navigate);
  addEventListener("beforeunload", (event) => shown?.wouldDiscard() && event.preventDefault());
  navigate();
  return () => shown?.show(parseRoute(shownHash));
}

async function start() {
  startTheme();
  const main = find("main");
  const account = await logIn(main);
  session.addEventListener("unauthenticated", () => location.reload(), { once: true }); // logIn() then gets the reason
  showAccount(account);
  /** @type {Map<string, View>} */
  const views = new Map();
  if (account.role !== "user") views.set("cluster", new ClusterView(account));
  views.set("keys", new KeysView(account));
  views.set("queues", new QueuesView(account));
  if (account.role === "admin") views.set("leases", new LeasesView());
  startHeartbeat(account, followUrl(main, views));
}

start();
