dkv_test(migration_test LABEL unit SOURCES migration_test.cpp USES dkv_primary dkv_runtime)
