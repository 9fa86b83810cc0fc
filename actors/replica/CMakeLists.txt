dkv_library(dkv_replica
  SOURCES abandoned_writes.cpp acknowledger.cpp backlog.cpp parting.cpp replica_actor.cpp replica_log.cpp replica_reader.cpp space_guard.cpp
          aligner.cpp log_follower.cpp replica_core.cpp replica_status.cpp snapshot_fetcher.cpp snapshot_remainder.cpp
  LINKS dkv_admission dkv_store dkv_snapshot dkv_verify
  USES dkv_log dkv_migration)
