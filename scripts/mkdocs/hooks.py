"""Adapts the manual, which is written in GitHub's Markdown for readers of the sources, to mkdocs."""

import html
import pathlib
import re
from typing import Any

import pygments
from pygments.formatters import HtmlFormatter
from pygments.lexers import BashLexer

FENCE = re.compile(r"(^```.*?^```$)", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ ((?:.*[\\|\[,]\n)*.*\n?)", re.MULTILINE)  # as tests/README.md defines it
UNUSED_FILE = re.compile(r"assets/javascripts/(lunr|workers)/|.*\.map$|sitemap")


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def navigation(contents: str) -> list[Any]:
    """Each `##` heading of the contents page is a group. Each list item that starts with a link to a page is an entry."""
    groups = []
    for section in contents.split("\n## ")[1:]:
        if pages := re.findall(r"(?m)^- \[([^]]+)]\(([\w-]+\.md)\)", section):
            groups.append({section.partition("\n")[0]: [{title: file} for title, file in pages]})
    return [{"Contents": "README.md"}, *groups]


def format_console(source: str, *_: Any, **__: Any) -> str:
    """Marks prompts and output, which the copy button leaves out. Pygments would take a command's second line for output."""
    parts = [f'<span class="gp">$ </span>{pygments.highlight(part, BashLexer(), HtmlFormatter(nowrap=True))}' if index % 2
             else f'<span class="go">{html.escape(part)}</span>' for index, part in enumerate(COMMAND.split(source))]
    return f'<div class="highlight"><pre><code>{"".join(parts)}</code></pre></div>'


def on_config(config: Any) -> None:
    config["nav"] = navigation(pathlib.Path(config["docs_dir"], "README.md").read_text(encoding="utf-8"))
    config["theme"].static_templates.clear()  # 404.html and the sitemap need a public address
    config["mdx_configs"]["toc"]["slugify"] = github_anchor
    console = {"name": "console", "class": "console", "format": format_console}
    config["mdx_configs"]["pymdownx.superfences"] = {"custom_fences": [console]}


def on_page_markdown(markdown: str, **_: Any) -> str:
    """Python-Markdown needs four spaces to continue a list item."""
    return "".join(part if FENCE.match(part) else re.sub(r"(?m)^ {2,3}", "    ", part) for part in FENCE.split(markdown))


def on_files(files: Any, **_: Any) -> None:
    for file in [file for file in files if UNUSED_FILE.match(file.src_uri)]:
        files.remove(file)


def on_post_build(config: Any) -> None:
    """Material 8 adds a copy button only once its whole block is in view, so a block taller than the window would never get one."""
    for script in pathlib.Path(config["site_dir"]).glob("assets/javascripts/bundle.*.js"):
        script.write_bytes(script.read_bytes().replace(b"{threshold:1}", b"{threshold:0}"))
