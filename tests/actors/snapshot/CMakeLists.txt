dkv_test(snapshot_test LABEL unit
  SOURCES snapshot_destination_test.cpp snapshot_source_test.cpp
  USES dkv_primary dkv_replica dkv_runtime)
