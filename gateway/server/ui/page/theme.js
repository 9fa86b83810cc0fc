// Light or dark: as the system says, until the user chooses.

import { find, icon, patch } from "./dom.js";

const THEME_ITEM = "distrikv theme";

export function startTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const toggle = find("#theme");
  const systemTheme = () => (system.matches ? "dark" : "light");
  const current = () => localStorage.getItem(THEME_ITEM) ?? systemTheme();
  const other = () => (current() === "dark" ? "light" : "dark");

  function apply() {
    document.documentElement.dataset.theme = current();
    toggle.title = `Switch to the ${other()} theme`;
    toggle.setAttribute("aria-label", toggle.title);
    patch(toggle, icon(other() === "dark" ? "moon" : "sun"));
  }

  toggle.onclick = () => {
    if (other() === systemTheme()) localStorage.removeItem(THEME_ITEM);
    else localStorage.setItem(THEME_ITEM, other());
    apply();
  };
  system.onchange = apply;
  apply();
}
