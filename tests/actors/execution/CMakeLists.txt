dkv_test(execution_test LABEL unit
  SOURCES condition_test.cpp content_type_test.cpp executor_test.cpp once_test.cpp operations_test.cpp write_batch_test.cpp
  USES dkv_primary dkv_runtime)
