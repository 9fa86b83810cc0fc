// Stores the token until the tab closes, or until the user signs out in any tab.
//
// A page cannot clear the sessionStorage of a tab that shows another site, or that is closed and may be restored. So a tab stores
// its token under a one-time pad, which is in localStorage. Either half alone is random bytes, and a sign-out deletes all pads.

const PATH = new URL("..", location.href).pathname;
const TOKEN_ITEM = `distrikv token ${PATH}`;
const PAD_ITEMS = `distrikv pad ${PATH} `;

/** @param {number} length */
const randomBytes = (length) => String.fromCharCode(...crypto.getRandomValues(new Uint8Array(length)));

/** @param {string} bytes @param {string} pad */
const xor = (bytes, pad) => bytes.replace(/[^]/g, (byte, at) => String.fromCharCode(byte.charCodeAt(0) ^ pad.charCodeAt(at)));

function stored() {
  const [id, masked] = (sessionStorage.getItem(TOKEN_ITEM) ?? "").split(" ");
  return { padItem: PAD_ITEMS + id, masked };
}

export function getToken() {
  const { padItem, masked } = stored();
  const pad = localStorage.getItem(padItem);
  return pad === null ? undefined : xor(atob(masked), atob(pad));
}

/** @param {string} token ASCII. */
export function setToken(token) {
  const [id, pad] = [btoa(randomBytes(12)), randomBytes(token.length)];
  localStorage.setItem(PAD_ITEMS + id, btoa(pad));
  sessionStorage.setItem(TOKEN_ITEM, `${id} ${btoa(xor(token, pad))}`);
}

/** Only that of this tab. */
export function forgetToken() {
  localStorage.removeItem(stored().padItem);
  sessionStorage.setItem(TOKEN_ITEM, "");
}

export function forgetAllTokens() {
  for (const item of Object.keys(localStorage)) if (item.startsWith(PAD_ITEMS)) localStorage.removeItem(item);
}

/** Whether this tab has no token, and is known to need one. */
export const needsToken = () => sessionStorage.getItem(TOKEN_ITEM) !== null && !getToken();
