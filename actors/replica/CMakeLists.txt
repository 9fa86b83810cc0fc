dkv_library(dkv_replica SOURCES backlog.cpp replica_actor.cpp replica_room.cpp LINKS dkv_store dkv_snapshot USES dkv_log)
