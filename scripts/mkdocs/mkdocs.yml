# Settings for scripts/site. The navigation comes from the manual's README.md, through hooks.py.
site_name: distri-kv
docs_dir: ../../gateway/docs
use_directory_urls: false  # links must work without a web server
hooks: [hooks.py]
plugins: [search]
markdown_extensions:
  - sane_lists
  - toc: {permalink: "#", toc_depth: 3}

# The themes of mkdocs load scripts from the internet, and their search does not work in pages that are opened as files.
theme:
  name: null
  custom_dir: theme
  search_index_only: true
