dkv_test(replica_test LABEL unit SOURCES parting_test.cpp replica_actor_test.cpp room_test.cpp USES dkv_replica dkv_runtime)
