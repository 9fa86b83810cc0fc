# Computing, with hardly a buffer of its own; what it decodes is under the sanitizers in tests/fuzz.
if(DKV_SANITIZE)
  return()
endif()
dkv_test(topology_test LABEL unit
  SOURCES atomic_batch_test.cpp slot_test.cpp slot_table_test.cpp placement_test.cpp codec_test.cpp toml_test.cpp generate_test.cpp endpoint_test.cpp fills_test.cpp last_moves_test.cpp change_test.cpp plan_test.cpp shard_plan_test.cpp
          heal_plan_test.cpp heal_full_disk_test.cpp random_clusters_test.cpp quotas_test.cpp users_test.cpp zones_test.cpp
  USES dkv_planners dkv_test_paths rapidcheck nlohmann_json::nlohmann_json)
