dkv_test(admission_test LABEL unit
  SOURCES admission_queue_test.cpp waiting_roles_test.cpp
  USES dkv_primary dkv_replica dkv_runtime)
