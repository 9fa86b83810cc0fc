dkv_library(dkv_replica SOURCES backlog.cpp replica_actor.cpp replica_room.cpp snapshot_taker.cpp LINKS dkv_store USES dkv_log)
