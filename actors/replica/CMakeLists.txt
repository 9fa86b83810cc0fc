dkv_library(dkv_replica SOURCES backlog.cpp replica_actor.cpp replica_room.cpp replica_requests.cpp LINKS dkv_store dkv_snapshot dkv_verify USES dkv_log)
