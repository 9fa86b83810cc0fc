"""Writes the sections of the manual to search/index.js, for theme/search.js. A page that is opened as a file cannot fetch JSON."""

import html
import json
import logging
import pathlib
import re
from typing import Any

HEADING = re.compile(r'<h[1-3] id="([^"]+)">(.*?)<a class="headerlink".*?</h[1-3]>')
sections: list[dict[str, Any]] = []


def text_of(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", markup)).split())


def on_pre_build(**_: Any) -> None:
    sections.clear()


def on_page_content(content: str, page: Any, config: Any, **_: Any) -> None:
    if page.url.startswith("sources/") and page.url not in config["extra"]["searched_sources"]:
        return
    parts = HEADING.split(content)[1:]
    for index in range(0, len(parts), 3):
        anchor, heading, body = parts[index:index + 3]
        location = f"{page.url}#{anchor}"
        sections.append({"location": location, "title": text_of(f"{parts[1]}: {heading}" if index else heading), "text": text_of(body),
                         "terms": config["extra"]["search_terms"].get(location, [])})


def on_post_build(config: Any) -> None:
    for location in config["extra"]["search_terms"].keys() - {section["location"] for section in sections}:
        logging.getLogger("mkdocs.hooks").warning("search_terms in mkdocs.yml names %s, which the manual does not have", location)
    folder = pathlib.Path(config["site_dir"], "search")
    (folder / "search_index.json").unlink()
    (folder / "index.js").write_text(f"const searchIndex = {json.dumps(sections)};\n", encoding="utf-8")
