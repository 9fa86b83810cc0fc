dkv_test(verify_test LABEL unit SOURCES verify_test.cpp USES dkv_verify dkv_runtime)
