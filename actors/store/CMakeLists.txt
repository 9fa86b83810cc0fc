dkv_library(dkv_store
  SOURCES shard_copy.cpp checkpoints.cpp copy_records.cpp copy_room.cpp memtables.cpp record_cache.cpp write_throttle.cpp
          empty_ranges.cpp expiry_scan.cpp prefetcher.cpp
          scan_page.cpp usage_estimate.cpp copy_health.cpp memtable.cpp memory_store.cpp uncached.cpp disk_reads.cpp
          reader_actor.cpp read_set.cpp disk_budget.cpp checkpoint_turn.cpp
          reserved/held_outcomes.cpp reserved/lease_index.cpp reserved/reserved_summary.cpp
          checkpoint/checkpoint_actor.cpp checkpoint/compactor.cpp checkpoint/scrubber.cpp
          lmdb/lmdb_store.cpp lmdb/environment.cpp lmdb/map.cpp lmdb/pages.cpp lmdb/prefetch.cpp lmdb/store_format.cpp
          lmdb/store_check.cpp lmdb/page_cache.cpp lmdb/scan_window.cpp lmdb/scan_guard.cpp lmdb/write_loader.cpp
          lmdb/trees.cpp lmdb/free_pages.cpp lmdb/live_bytes.cpp lmdb/rewrite.cpp lmdb/space.cpp lmdb/outcomes.cpp lmdb/layout.cpp
          lmdb/tree_checker.cpp lmdb/tree_path.cpp lmdb/lookup_guard.cpp lmdb/write_guard.cpp
          lmdb/write_transaction.cpp lmdb/commit_view.cpp lmdb/data_file.cpp lmdb/foreign_format.cpp lmdb/scrub.cpp
          lmdb/free_list_check.cpp lmdb/repacker.cpp lmdb/leaf_plan.cpp lmdb/record_writer.cpp
          lmdb/dictionary.cpp lmdb/dictionary_file.cpp lmdb/dictionary_trainer.cpp lmdb/record_encoder.cpp lmdb/value_sample.cpp
          lmdb/leaf_sample.cpp lmdb/record_sample.cpp
  LINKS dkv_messages dkv_topology dkv_clock
  USES dkv_runtime PkgConfig::lmdb PkgConfig::xxhash PkgConfig::zstd)
