dkv_library(dkv_store
  SOURCES shard_copy.cpp checkpoints.cpp copy_records.cpp copy_room.cpp memtables.cpp record_cache.cpp write_throttle.cpp
          empty_ranges.cpp expiry_scan.cpp prefetcher.cpp type_notes.cpp
          scan_page.cpp usage_estimate.cpp copy_health.cpp memtable.cpp memory_store.cpp uncached.cpp disk_reads.cpp
          reader_actor.cpp read_set.cpp disk_budget.cpp checkpoint_turn.cpp
          reserved/held_outcomes.cpp reserved/lease_index.cpp reserved/reserved_summary.cpp reserved/typed_slots.cpp
          checkpoint/checkpoint_actor.cpp
          lmdb/lmdb_store.cpp lmdb/environment.cpp lmdb/format/map.cpp lmdb/format/pages.cpp lmdb/loading/prefetch.cpp lmdb/format/store_format.cpp
          lmdb/loading/page_cache.cpp lmdb/loading/scan_window.cpp lmdb/checks/scan_guard.cpp lmdb/loading/write_loader.cpp
          lmdb/trees.cpp lmdb/space/free_pages.cpp lmdb/space/live_bytes.cpp lmdb/space/rewrite.cpp lmdb/space/space.cpp lmdb/writing/outcomes.cpp lmdb/format/layout.cpp
          lmdb/checks/tree_checker.cpp lmdb/checks/tree_path.cpp lmdb/checks/lookup_guard.cpp lmdb/checks/write_guard.cpp
          lmdb/writing/write_transaction.cpp lmdb/format/commit_view.cpp lmdb/format/data_file.cpp lmdb/checks/scrub.cpp
          lmdb/checks/free_list_check.cpp lmdb/space/repacker.cpp lmdb/writing/leaf_plan.cpp lmdb/writing/record_writer.cpp
          lmdb/compression/dictionary.cpp lmdb/compression/record_encoder.cpp lmdb/compression/value_sample.cpp
          lmdb/space/leaf_sample.cpp lmdb/compression/record_sample.cpp
  COMPILED_WITH dkv_node_actors checkpoint/compactor.cpp checkpoint/scrubber.cpp lmdb/checks/store_check.cpp
    lmdb/compression/dictionary_file.cpp lmdb/compression/dictionary_trainer.cpp lmdb/format/foreign_format.cpp
  LINKS dkv_messages dkv_topology dkv_clock
  USES dkv_runtime PkgConfig::lmdb PkgConfig::xxhash PkgConfig::zstd)
