// Searches the sections in the index of mkdocs. It matches text as typed, so options and names such as --log-retain are found.
"use strict";

const MAX_RESULTS = 30;
const EXCERPT_LENGTH = 220;
const query = document.getElementById("query");
const results = document.getElementById("results");

const pageTitles = new Map(searchIndex.docs.map((entry) => [entry.location, entry.title]));
const sections = searchIndex.docs.filter((entry) => entry.location.includes("#")).map((entry) => {
  const page = pageTitles.get(entry.location.split("#")[0]);
  const title = page === entry.title ? page : `${page}: ${entry.title}`;
  return { ...entry, title, lowerTitle: title.toLowerCase(), lowerText: entry.text.toLowerCase() };
});

// Returns 0 unless the section has every word. A match in a short title counts most, then repeated matches in the text.
function score(section, words) {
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
  const at = section.lowerText.indexOf(word);
  if (at < 0) return [section.text.slice(0, EXCERPT_LENGTH), "…"];
  const start = section.text.lastIndexOf(" ", at - EXCERPT_LENGTH / 3) + 1;
  const end = at + word.length;
  return [start ? "… " : "", section.text.slice(start, at), element("mark", section.text.slice(at, end)),
    section.text.slice(end, start + EXCERPT_LENGTH), "…"];
}

function show() {
  const words = query.value.toLowerCase().split(/\s+/).filter(Boolean);
  results.hidden = words.length === 0;
  document.getElementById("page").hidden = !results.hidden;
  if (results.hidden) return;
  const found = sections.map((section) => ({ section, score: score(section, words) })).filter((one) => one.score > 0);
  found.sort((a, b) => b.score - a.score);
  results.replaceChildren(element("h1", found.length ? "Search results" : "Nothing found"));
  for (const { section } of found.slice(0, MAX_RESULTS)) {
    const link = Object.assign(element("a", section.title), { href: section.location });
    results.append(element("h3", link), element("p", ...excerpt(section, words[0])));
  }
  scrollTo(0, 0);
}

query.addEventListener("input", show);
query.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && !results.hidden) results.querySelector("a")?.click();
});
// A link may lead to a section of this page, which the results hide.
document.addEventListener("click", (event) => {
  if (!event.target.closest("a") || event.ctrlKey || event.metaKey) return;
  query.value = "";
  show();
});

const current = document.querySelector("nav [aria-current]");
current?.closest("nav").scrollTo(0, current.offsetTop - innerHeight / 3);
