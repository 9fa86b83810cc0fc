dkv_library(dkv_salvage
  SOURCES damaged_log.cpp damaged_store.cpp salvage.cpp shard_check.cpp salvage_walker.cpp
    copy_remains.cpp merge.cpp other_copies.cpp unconfirmed.cpp
  LINKS dkv_folder dkv_log dkv_store dkv_runtime)
