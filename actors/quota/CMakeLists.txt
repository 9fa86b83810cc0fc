dkv_library(dkv_quota
  SOURCES evictor.cpp prefix_count.cpp quota_account.cpp quota_actor.cpp quota_ledger.cpp shard_quotas.cpp victim_queue.cpp
  LINKS dkv_execution
  USES dkv_runtime PkgConfig::xxhash)
