dkv_test(log_test LABEL unit SOURCES log_test.cpp log_history_test.cpp committed_position_test.cpp log_verify_test.cpp log_actor_test.cpp log_damage_test.cpp log_on_disk_test.cpp epoch_history_test.cpp USES dkv_log dkv_runtime dkv_sim_base rapidcheck)
# The log at every crash point. It takes minutes under a sanitizer, where log_test goes through the same code.
if(NOT DKV_SANITIZE)
  dkv_test(log_crash_test OPTIMIZED LABEL unit TIMEOUT 600 SOURCES log_crash_test.cpp USES dkv_log dkv_sim_base)
endif()
