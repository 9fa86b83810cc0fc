dkv_library(dkv_store
  SOURCES shard_copy.cpp reserved_summary.cpp scan_page.cpp memtable.cpp checkpoint_actor.cpp memory_store.cpp lmdb_store.cpp lmdb_environment.cpp lmdb_map.cpp
          lmdb_pages.cpp lmdb_prefetch.cpp store_format.cpp store_check.cpp usage_estimate.cpp
  LINKS dkv_messages dkv_topology dkv_clock
  USES dkv_runtime PkgConfig::lmdb PkgConfig::xxhash)
