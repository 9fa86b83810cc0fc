dkv_library(dkv_store
  SOURCES copy_health.cpp shard_copy.cpp reserved_summary.cpp scan_page.cpp memtable.cpp checkpoint_actor.cpp memory_store.cpp lmdb_store.cpp lmdb_environment.cpp lmdb_map.cpp
          lmdb_pages.cpp lmdb_prefetch.cpp store_format.cpp store_check.cpp usage_estimate.cpp
          shard_copy_expiry.cpp page_cache.cpp uncached.cpp scan_window.cpp lmdb_scan_guard.cpp lmdb_write_loader.cpp disk_reads.cpp
          reader_actor.cpp read_set.cpp waiting_requests.cpp shard_copy_memory.cpp
          compactor.cpp lmdb_trees.cpp lmdb_live_bytes.cpp lmdb_rewrite.cpp lmdb_space.cpp lmdb_outcomes.cpp
          held_outcomes.cpp shard_copy_outcomes.cpp shard_copy_prefetch.cpp scrubber.cpp
          lmdb_layout.cpp lmdb_tree_checker.cpp lmdb_tree_path.cpp lmdb_lookup_guard.cpp lmdb_write_guard.cpp
          lmdb_write_transaction.cpp lmdb_commit_view.cpp lmdb_data_file.cpp lmdb_scrub.cpp
  LINKS dkv_messages dkv_topology dkv_clock
  USES dkv_runtime PkgConfig::lmdb PkgConfig::xxhash)
