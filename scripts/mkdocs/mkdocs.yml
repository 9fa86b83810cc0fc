# Settings for scripts/site. The navigation comes from the manual's README.md, through hooks.py.
site_name: distri-kv
docs_dir: ../../gateway/docs
use_directory_urls: false  # links must work without a web server
hooks: [hooks.py, linked_sources.py, search_index.py]
plugins: [search]  # makes the theme show partials/search.html
markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: "#", toc_depth: 3}
extra_css: [distrikv-manual.css]
extra_javascript: [search/index.js, search.js]

# Debian 12 has Material 8, and Debian 13 has Material 9.
theme:
  name: material
  custom_dir: theme
  font: false  # they would come from the internet
  favicon: icon.svg
  logo: icon.svg
  features: [content.code.copy, navigation.sections, navigation.footer]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, toggle: {icon: material/weather-night, name: Dark colors}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, toggle: {icon: material/weather-sunny, name: Light colors}}

extra:
  # A search for one of these terms finds its section first. List terms that the section's title lacks.
  search_terms:
    http.html#time-to-live: [ttl, expire, expiration]
    http.html#conditions: [compare and swap, compare and set, cas, optimistic locking]
