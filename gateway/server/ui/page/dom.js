// Builds and updates elements. Strings always become text nodes, never markup.

import { onSignOut } from "./api.js";

/** @typedef {Node | string | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes Functions are event handlers, such as `onclick`. `false` omits an attribute.
 * @param {Child[]} children
 */
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(element, { [name]: value });
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...nodes(children));
  return element;
}

/** @param {Child[]} children */
function nodes(children) {
  return children.flatMap((child) => (!child ? [] : typeof child === "string" ? new Text(child) : child));
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
  return build(document.createElement(tag), attributes, children);
}

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export function svg(tag, attributes, ...children) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * Gives `parent` these children, and reuses its nodes, so that focus, selection and what is unfolded survive a refresh.
 * A node is reused for the next one with its tag and `data-id`, so give that to each item of a list. Of event handlers, only `onclick` is updated.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function patch(parent, ...children) {
  const unused = Map.groupBy(parent.childNodes, identityOf);
  const wanted = nodes(children).map((fresh) => {
    const old = unused.get(identityOf(fresh))?.shift();
    if (old instanceof Text && fresh instanceof Text) old.data === fresh.data || (old.data = fresh.data);
    if (old instanceof Element && fresh instanceof Element) update(old, fresh);
    return old ?? fresh;
  });
  for (const old of [...unused.values()].flat()) old.remove();
  const focused = document.activeElement;
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true }); // its row has moved
}

/** @param {Node} node */
function identityOf(node) {
  return node instanceof Element ? `${node.tagName} ${node.getAttribute("data-id")}` : node.nodeName;
}

/** @param {Element} old @param {Element} fresh */
function update(old, fresh) {
  if (old instanceof HTMLDetailsElement) fresh.toggleAttribute("open", old.open);
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (old instanceof HTMLElement && fresh instanceof HTMLElement) old.onclick = fresh.onclick;
  patch(old, ...fresh.childNodes);
}

/**
 * An element of index.html.
 * @param {string} selector
 */
export function find(selector) {
  return /** @type {HTMLElement} */ (document.querySelector(selector));
}

/** @param {string} label @param {() => unknown} onclick @param {Attributes} attributes */
export function button(label, onclick, attributes = {}) {
  return h("button", { type: "button", onclick, ...attributes }, label);
}

/** @typedef {"good" | "warning" | "bad" | "info" | "plain"} Tone */

/** @param {Tone} tone @param {string} text */
export function badge(tone, text) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** @param {Tone} tone @param {Child[]} children */
export function banner(tone, ...children) {
  return h("div", { class: `banner ${tone}`, role: tone === "bad" ? "alert" : "status" }, ...children);
}

/** @param {string} text @param {HTMLElement} control */
export function field(text, control) {
  return h("label", { class: "field" }, h("span", {}, text), control);
}

/**
 * A text input for exact strings.
 * @param {Attributes} attributes
 */
export function input(attributes) {
  return h("input", { type: "text", autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes });
}

/** @param {string} title @param {Child} aside @param {Child[]} children */
export function card(title, aside, ...children) {
  return h("section", { class: "card", "aria-label": title }, h("header", {}, h("h2", {}, title), aside), ...children);
}

/** @param {string} text */
export function placeholder(text) {
  return h("p", { class: "empty" }, text);
}

/**
 * Has the browser save a file.
 * @param {Uint8Array} bytes @param {string} fileName
 */
export function download(bytes, fileName) {
  const url = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (bytes)], { type: "application/octet-stream" }));
  h("a", { href: url, download: fileName }).click();
  const revoke = () => URL.revokeObjectURL(url);
  setTimeout(revoke, 60_000);
  onSignOut(revoke);
}

const ICONS = {
  folder: "M2 4.5h4.2l1.3 1.5H14v6.5H2z",
  key: "M4 2.5h5.5L12 5v8.5H4zM6 8h4M6 10.5h4",
  sun: "M8 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M8 1v1.5M8 13.5V15M1 8h1.5M13.5 8H15M3 3l1 1M12 12l1 1M3 13l1-1M12 4l1-1",
  moon: "M13.5 9.7A6 6 0 0 1 6.3 2.5a6 6 0 1 0 7.2 7.2",
};

/** @param {keyof typeof ICONS} name */
export function icon(name) {
  return svg("svg", { class: `icon ${name}`, viewBox: "0 0 16 16", "aria-hidden": "true" }, svg("path", { d: ICONS[name] }));
}
