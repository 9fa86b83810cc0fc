dkv_library(dkv_admission SOURCES admission_queue.cpp LINKS dkv_store USES dkv_runtime)
