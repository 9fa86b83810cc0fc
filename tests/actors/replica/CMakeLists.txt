dkv_test(replica_test LABEL unit SOURCES replica_actor_test.cpp room_test.cpp USES dkv_replica dkv_runtime)
