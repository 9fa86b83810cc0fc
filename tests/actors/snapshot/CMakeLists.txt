dkv_test(snapshot_test LABEL unit
  SOURCES fill_pacer_test.cpp snapshot_destination_test.cpp snapshot_source_test.cpp
  USES dkv_primary dkv_replica dkv_runtime)
