dkv_test(salvage_test LABEL unit SOURCES damaged_store_test.cpp merge_test.cpp USES dkv_salvage dkv_sim_base)
