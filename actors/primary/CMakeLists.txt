dkv_library(dkv_primary
  SOURCES primary_actor.cpp primary_core.cpp background_writers.cpp log_readers.cpp request_runner.cpp
          change_feed.cpp commit_queue.cpp commit_round.cpp frame_filter.cpp heartbeat_publisher.cpp key_waits.cpp log_hold.cpp overtaken_writes.cpp pull_server.cpp replica_tracker.cpp replica_waits.cpp reply_queue.cpp
  COMPILED_WITH dkv_node_actors primary_status.cpp
  LINKS dkv_admission dkv_backup_source dkv_execution dkv_key_lease dkv_migration dkv_quota dkv_snapshot dkv_transaction
  USES dkv_runtime dkv_verify)
