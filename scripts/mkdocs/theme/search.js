// Searches the sections that search_index.py lists. It matches text as typed, so options and names such as --log-retain are found.
"use strict";

const MAX_RESULTS = 30;
const EXCERPT_LENGTH = 220;
const TERM_SCORE = 1000;
const FILLER_WORDS = new Set(["a", "an", "the", "how", "do", "can", "i", "my", "to"]);
const query = document.getElementById("search-query");
const results = document.getElementById("search-results");
const isOpen = document.getElementById("__search");

const sections = searchIndex.map((section) =>
  ({ ...section, lowerTitle: section.title.toLowerCase(), lowerText: [section.text, ...section.terms].join(" ").toLowerCase() }));

// Returns 0 unless the section has every word. One of its terms counts most, then a match in a short title, then matches in the text.
function score(section, words) {
  if (section.terms.includes(words.join(" ").replaceAll("-", " "))) return TERM_SCORE;
  const scores = words.map((word) => (section.lowerTitle.includes(word) ? 3 + 10 * word.length / section.title.length : 0) +
    Math.log(section.lowerText.split(word).length));
  return scores.includes(0) ? 0 : scores.reduce((sum, one) => sum + one) + (section.lowerText.includes(words.join(" ")) ? 2 : 0);
}

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

function excerpt(section, word) {
  const at = section.text.toLowerCase().indexOf(word);
  if (at < 0) return [section.text.slice(0, EXCERPT_LENGTH), "…"];
  const start = section.text.lastIndexOf(" ", at - EXCERPT_LENGTH / 3) + 1;
  const end = at + word.length;
  return [start ? "… " : "", section.text.slice(start, at), element("mark", section.text.slice(at, end)),
    section.text.slice(end, start + EXCERPT_LENGTH), "…"];
}

// Reduces a question such as "How do I add a node?" to "add node".
function keywords(text) {
  return text.toLowerCase().replace(/\?\s*$/, "").split(/\s+/).filter((word) => word && !FILLER_WORDS.has(word));
}

function show() {
  const words = keywords(query.value);
  const found = words.length === 0 ? [] : sections.map((section) => ({ section, score: score(section, words) })).filter((one) => one.score > 0);
  const isSource = (one) => one.section.location.startsWith("sources/");
  found.sort((a, b) => isSource(a) - isSource(b) || b.score - a.score);
  document.getElementById("search-count").textContent = words.length === 0 ? "Type to search the manual" : `Sections found: ${found.length}`;
  results.replaceChildren(...found.slice(0, MAX_RESULTS).map(({ section }) => {
    const link = element("a", element("b", section.title), element("p", ...excerpt(section, words[0])));
    link.href = query.dataset.base + section.location;
    return Object.assign(element("li", link), { className: "md-search-result__item" });
  }));
}

function openSearch() {
  isOpen.checked = true;
  show();
}

function closeSearch() {
  isOpen.checked = false;
  query.blur();
}

query.addEventListener("focus", openSearch);
query.addEventListener("input", openSearch);
query.addEventListener("keydown", (event) => event.key === "Escape" && closeSearch());
query.form.addEventListener("submit", (event) => {
  event.preventDefault();
  results.querySelector("a")?.click();
});
isOpen.addEventListener("change", () => isOpen.checked && query.focus());
results.addEventListener("click", (event) => event.ctrlKey || event.metaKey || closeSearch());
