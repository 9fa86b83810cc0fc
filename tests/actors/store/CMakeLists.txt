dkv_test(store_test LABEL unit
  SOURCES memtable_test.cpp scan_page_test.cpp shard_copy_test.cpp store_check_test.cpp store_test.cpp cold_read_test.cpp page_cache_test.cpp compaction_test.cpp outcomes_test.cpp
          full_pages_test.cpp map_test.cpp read_cost_test.cpp scrubber_test.cpp compression_test.cpp commit_pacer_test.cpp
  USES dkv_store dkv_runtime dkv_sim_base rapidcheck PkgConfig::lmdb)
# A program of its own: it stands between LMDB and libc.
dkv_test(lmdb_crash_test LABEL unit SOURCES lmdb_crash_test.cpp USES dkv_store dkv_runtime ${CMAKE_DL_LIBS})
# Also one of its own: it replaces libc's statvfs, fsync and unlink.
dkv_test(low_disk_test LABEL unit SOURCES low_disk_test.cpp USES dkv_store dkv_runtime)
dkv_test(damage_test LABEL unit SOURCES damage_test.cpp USES dkv_store dkv_runtime PkgConfig::xxhash)
