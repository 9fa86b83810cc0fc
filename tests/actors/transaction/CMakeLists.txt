dkv_test(transaction_test LABEL unit
  SOURCES key_leases_test.cpp key_waits_test.cpp lock_table_test.cpp transactions_test.cpp
  USES dkv_primary dkv_runtime)
