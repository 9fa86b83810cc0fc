dkv_library(dkv_replica
  SOURCES acknowledger.cpp backlog.cpp replica_actor.cpp replica_log.cpp replica_reader.cpp space_guard.cpp log_follower.cpp
    replica_core.cpp aligner.cpp snapshot_fetcher.cpp
  COMPILED_WITH dkv_node_actors abandoned_writes.cpp parting.cpp replica_status.cpp
    snapshot_remainder.cpp
  LINKS dkv_admission dkv_store dkv_snapshot dkv_verify
  USES dkv_log dkv_migration)
