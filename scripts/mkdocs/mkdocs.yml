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
  # Pages outside the manual that the search covers. They rank below the manual's own.
  searched_sources:
    - sources/gateway/cli/json-output.html
    - sources/gateway/server/http/files-protocol.html
    - sources/gateway/server/http/special-cases.html
    - sources/gateway/server/node/special-cases.html
  # A search for one of these terms finds its section first. List terms that the section's title lacks, without search.js's filler words.
  search_terms:
    http.html#time-to-live: [ttl, expire, expiration]
    http.html#conditions: [compare and swap, compare and set, cas, optimistic locking]
    http.html#counters: [increment, incr]
    http.html#scans: [list keys, pagination, range query]
    http.html#deleting-many-keys: [delete prefix, range delete]
    http.html#watches: [subscribe, notifications]
    coordination.html#locks: [lock, mutex, distributed lock]
    queues.html#job-queues: [task queue, message queue, background jobs]
    queues.html#delays-long-jobs-and-failures: [dead letter, visibility timeout, redelivery]
    configuration.html#node-options: [logs, logging]
    configuration.html#addresses-and-ports: [firewall]
    configuration.html#limits: [max value size, max key size]
    security.html#start-a-secure-cluster: [tls, ssl, https, encryption]
    security.html#users: [authentication, permissions, acl, create user]
    operations.html#add-a-node-or-a-replica: [add node, add replica]
    operations.html#replace-a-node: [replace failed node, replace disk, replace machine, replace server]
    operations.html#upgrade: [upgrade]
    security.html#keep-a-cache-at-its-size: [eviction, lru]
    monitoring.html#monitoring: [prometheus]
    backup.html#restore: [restore, restore backup, point in time, point in time recovery, pitr]
    backup.html#bring-some-keys-back: [restore prefix, restore one prefix, restore key]
    backup.html#undo-a-mistake: [undo, undelete, rollback, roll back]
    backup.html#back-up: [snapshot]
    backup.html#keep-an-encrypted-copy-off-site: [s3, rclone backup, offsite]
    backup.html#loss-of-a-site: [disaster recovery, lost data center, region outage, rpo]
    move-in.html#move-in: [migrate redis, import redis]
    concepts.html#failover: [quorum, split brain]
    install.html#debian-package: [uninstall]
