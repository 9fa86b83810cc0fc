dkv_library(dkv_quota
  SOURCES evictor.cpp prefix_count.cpp quota_account.cpp quota_ledger.cpp shard_quotas.cpp victim_queue.cpp
  COMPILED_WITH dkv_node_actors quota_actor.cpp
  LINKS dkv_execution
  USES dkv_runtime PkgConfig::xxhash)
