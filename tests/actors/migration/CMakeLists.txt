dkv_test(migration_test LABEL unit SOURCES migration_test.cpp slot_note_test.cpp USES dkv_primary dkv_runtime)
