dkv_library(dkv_verify SOURCES range_hash.cpp open_ranges.cpp LINKS dkv_store USES PkgConfig::xxhash)
