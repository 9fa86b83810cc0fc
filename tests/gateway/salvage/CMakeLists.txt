dkv_test(salvage_test LABEL unit SOURCES damaged_store_test.cpp USES dkv_salvage)
