dkv_test(keeper_test LABEL unit
  SOURCES keeper_file_test.cpp keeper_actor_test.cpp pending_changes_test.cpp register_actor_test.cpp register_scenario_test.cpp
          address_update_test.cpp
  USES dkv_keeper dkv_runtime dkv_sim_base)
