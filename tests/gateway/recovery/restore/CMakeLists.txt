dkv_test(lmdb_scratch_test LABEL unit SOURCES lmdb_scratch_test.cpp USES dkv_restore)
