"""Adapts the manual, which is written in GitHub's Markdown for readers of the sources, to mkdocs."""

import pathlib
import posixpath
import re
import textwrap
from typing import Any

FENCE = re.compile(r"(^```.*?^```$)", re.MULTILINE | re.DOTALL)
FENCE_IN_LIST = re.compile(r"^ +```\w*\n(.*?)^ +```$", re.MULTILINE | re.DOTALL)
LINK_TO_SOURCES = re.compile(r"!?\[([^]]*)]\((\.\./[^)#]*)[^)]*\)")


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def navigation(contents: str) -> list[Any]:
    """Each `##` heading of the contents page is a group. Each table row that starts with a link to a page is an entry."""
    groups = []
    for section in contents.split("\n## ")[1:]:
        if pages := re.findall(r"(?m)^\| \[([^]]+)]\(([\w-]+\.md)\)", section):
            groups.append({section.partition("\n")[0]: [{title: file} for title, file in pages]})
    return [{"Contents": "README.md"}, *groups]


def name_source_file(link: re.Match[str]) -> str:
    """The site has only the manual, so a link to any other file becomes its path."""
    return f"{link[1]} (`{posixpath.normpath('gateway/docs/' + link[2])}` in the sources)"


def adapt_prose(text: str) -> str:
    """Python-Markdown needs four spaces to continue a list item, and has no fenced code in lists."""
    text = re.sub(r"(?m)^ {2,3}", "    ", LINK_TO_SOURCES.sub(name_source_file, text))
    return FENCE_IN_LIST.sub(lambda code: textwrap.indent(textwrap.dedent(code[1]), " " * 8), text)


def on_config(config: Any) -> None:
    config["nav"] = navigation(pathlib.Path(config["docs_dir"], "README.md").read_text(encoding="utf-8"))
    config["mdx_configs"]["toc"]["slugify"] = github_anchor


def on_page_markdown(markdown: str, **_: Any) -> str:
    return "".join(part if FENCE.match(part) else adapt_prose(part) for part in FENCE.split(markdown))


def on_post_build(config: Any) -> None:
    for sitemap in pathlib.Path(config["site_dir"]).glob("sitemap.*"):  # empty without a public address
        sitemap.unlink()
    # A page that is opened as a file may load a script, but may not fetch JSON.
    index = pathlib.Path(config["site_dir"], "search/search_index.json")
    index.with_name("index.js").write_text(f"const searchIndex = {index.read_text(encoding='utf-8')};\n", encoding="utf-8")
    index.unlink()
