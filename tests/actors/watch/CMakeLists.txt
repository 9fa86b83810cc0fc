dkv_test(watch_test LABEL unit SOURCES watch_actor_test.cpp watch_filter_test.cpp watch_migration_test.cpp USES dkv_watch dkv_runtime)
