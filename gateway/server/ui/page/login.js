// Finds out who the user is. On a secure node, asks for a token.

import { getJson, hasToken, messageOf, setToken, sleep, statusOf } from "./api.js";
import { banner, field, h, input, patch } from "./dom.js";

/**
 * Accepts a token, or a credentials file that holds one.
 * @param {string} pasted
 */
function tokenIn(pasted) {
  const token = /"token"\s*:\s*"([^"]*)"/.exec(pasted)?.[1] ?? pasted.trim().replace(/^Bearer\s+/i, "");
  if (!/^[!-~]+$/.test(token)) throw new Error("This is not a token: it has spaces or unusual characters.");
  return token;
}

/** @param {HTMLElement} main @param {string | false} reason Why the last token has ended. @returns {Promise<Account>} */
function askForToken(main, reason) {
  setToken(null);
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
        setToken(tokenIn(token.value));
        resolve(await getJson("v1/whoami"));
      } catch (error) {
        setToken(null);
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
  for (;;) {
    try {
      return await getJson("v1/whoami");
    } catch (error) {
      if (statusOf(error) === 401) return askForToken(main, hasToken() && messageOf(error));
      patch(main, banner("bad", `${messageOf(error)} Retrying…`));
      await sleep(1000);
    }
  }
}
