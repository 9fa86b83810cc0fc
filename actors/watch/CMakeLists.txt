dkv_library(dkv_watch SOURCES prefix_filter.cpp prefix_index.cpp skipped_migration.cpp shard_stream.cpp watch_actor.cpp LINKS dkv_messages dkv_topology USES PkgConfig::xxhash)
