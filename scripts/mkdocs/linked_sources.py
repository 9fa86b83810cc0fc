"""Gives a page to every file of the repository that the manual links to, directly or through such a page."""

import os
import pathlib
import posixpath
import re
from typing import Any

from mkdocs.structure.files import File

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "gateway/docs"
# Code matches first, and without a path, so that a link in it is left alone.
LINK = re.compile(r"(?ms)^ *```.*?^ *```$|`[^`\n]*`|(?<=]\()(?!\w+:)(?P<path>[^)#\s]+)")
SERVED_AS_IS = {".md", ".png", ".svg"}
LANGUAGES = {".conf": "nginx", ".hpp": "cpp"}  # others are known by their suffix


def target(source: pathlib.Path, link: str) -> pathlib.Path:
    path = pathlib.Path(os.path.normpath(source.parent / link))
    return path / "README.md" if (path / "README.md").exists() else path


def path_in_site(path: pathlib.Path) -> str:
    if path.is_relative_to(DOCS):
        return str(path.relative_to(DOCS))
    return f"sources/{path.relative_to(ROOT)}{'' if path.suffix in SERVED_AS_IS else '.md'}"


def markdown_of(path: pathlib.Path) -> str:
    title = f"# {path.relative_to(ROOT)}\n\n"
    if path.is_dir():
        return title + "".join(f"- [`{entry.name}`]({path.name}/{entry.name})\n" for entry in sorted(path.glob("[!._]*")))
    text = path.read_text(encoding="utf-8")
    return text if path.suffix == ".md" else f"{title}```{LANGUAGES.get(path.suffix, path.suffix[1:])}\n{text.rstrip()}\n```\n"


def on_files(files: Any, config: Any) -> None:
    unread = [pathlib.Path(file.abs_src_path) for file in files.documentation_pages()]
    while unread:
        source = unread.pop()
        for path in [target(source, link) for link in LINK.findall(markdown_of(source)) if link]:
            if path.exists() and not files.get_file_from_path(path_in_site(path)):
                file = File(path_in_site(path), str(ROOT), config["site_dir"], config["use_directory_urls"])
                file.abs_src_path = str(path)
                files.append(file)
                if file.is_documentation_page():
                    unread.append(path)


def on_page_read_source(page: Any, **_: Any) -> str:
    source = pathlib.Path(page.file.abs_src_path)

    def relink(link: re.Match[str]) -> str:
        if not link["path"]:
            return link[0]
        return posixpath.relpath(path_in_site(target(source, link["path"])), posixpath.dirname(page.file.src_uri) or ".")
    return LINK.sub(relink, markdown_of(source))
