dkv_test(primary_test LABEL unit
  SOURCES change_feed_test.cpp commit_queue_test.cpp commit_round_test.cpp group_commit_test.cpp primary_actor_test.cpp checkpoint_test.cpp full_disk_test.cpp replica_tracker_test.cpp backup_test.cpp slow_stages_test.cpp
  USES dkv_primary dkv_runtime)
