// Finds out who the user is. On a secure node, asks for a token.

import { getJson, messageOf, request, sleep, statusOf } from "./api.js";
import { banner, field, h, input, patch } from "./dom.js";
import { forgetToken, getToken, needsToken, setToken } from "./token.js";

/**
 * Accepts a token, or a credentials file that holds one.
 * @param {string} pasted
 */
function tokenIn(pasted) {
  const token = /"token"\s*:\s*"([^"]*)"/.exec(pasted)?.[1] ?? pasted.trim().replace(/^Bearer\s+/i, "");
  if (!/^[!-~]+$/.test(token)) throw new Error("This is not a token: it has spaces or unusual characters.");
  return token;
}

/** @param {HTMLElement} main @param {string} [reason] Why the last token has ended. @returns {Promise<Account>} */
export function askForToken(main, reason) {
  forgetToken();
  const token = input({ type: "password", name: "token", autocomplete: "current-password", required: true });
  const problem = h("div", {}, reason && banner("warning", h("b", {}, "You were signed out. "), reason));
  const form = h("form", { class: "card login" },
    h("h1", {}, "Sign in"),
    h("p", { class: "muted" }, "This cluster is secure. Paste your token, such as the contents of ", h("code", {}, "admin.token"), "."),
    field("Token", token), problem,
    h("button", { class: "primary" }, "Sign in"));
  main.replaceChildren(form);
  token.focus();
  return new Promise((resolve) => {
    form.onsubmit = async (event) => {
      event.preventDefault();
      try {
        const newToken = tokenIn(token.value);
        const account = await (await request("GET", "v1/whoami", {}, { newToken })).json();
        forgetToken();
        setToken(newToken);
        resolve(account);
      } catch (error) {
        patch(problem, banner("bad", messageOf(error)));
        token.select();
      }
    };
  });
}

/**
 * Uses `main` for its messages and its form.
 * @param {HTMLElement} main
 * @returns {Promise<Account>}
 */
export async function logIn(main) {
  // Back loads the page from the browser's cache, so its node may be frozen.
  const [load] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  if (load?.type === "back_forward" && needsToken()) return askForToken(main);
  for (;;) {
    try {
      return await getJson("v1/whoami");
    } catch (error) {
      if (statusOf(error) === 401) return askForToken(main, getToken() && messageOf(error));
      patch(main, banner("bad", `${messageOf(error)} Retrying…`));
      await sleep(1000);
    }
  }
}
