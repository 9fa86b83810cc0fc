# Unit tests need only the simulated disk and the rule switch, and so do not wait for the simulator to compile.
add_library(dkv_sim_base STATIC disk.cpp safety_rule.cpp)
target_link_libraries(dkv_sim_base PUBLIC dkv_options dkv_actors)
dkv_cold(dkv_sim_base -O1)

add_library(dkv_sim STATIC failover_cluster.cpp failover_run.cpp failover_scenarios.cpp folder_run.cpp folder_scenarios.cpp kept_copies.cpp layout_run.cpp life.cpp move_scenarios.cpp mutations.cpp
  prefix_check.cpp register_check.cpp register_run.cpp repeaters.cpp replica_reads.cpp scanners.cpp scenario_steps.cpp sim_world.cpp traffic.cpp watchers.cpp command_scenarios.cpp backups.cpp backup_scenarios.cpp write_copies.cpp slow_read_scenarios.cpp outcome_scenarios.cpp
  sick_run.cpp sick_scenarios.cpp steady_writer.cpp full_disk_scenarios.cpp
  damage_run.cpp damage_scenarios.cpp repair_check.cpp sim_repairs.cpp transaction_client.cpp transaction_scenarios.cpp transactors.cpp
  read_error_scenarios.cpp sim_disk_faults.cpp
  lease_client.cpp lease_history.cpp lease_scenarios.cpp lease_users.cpp volumes.cpp volume_scenarios.cpp)
target_link_libraries(dkv_sim PUBLIC dkv_sim_base dkv_backup dkv_linearizability)
dkv_cold(dkv_sim -O1)

dkv_test(failover_sim_test OPTIMIZED LABEL sim TIMEOUT 600 SOURCES failover_test.cpp failover_seeds_test.cpp folder_seeds_test.cpp layout_seeds_test.cpp watch_seeds_test.cpp repeat_seeds_test.cpp backup_seeds_test.cpp damage_seeds_test.cpp full_disk_seeds_test.cpp transaction_seeds_test.cpp lease_seeds_test.cpp sick_seeds_test.cpp USES dkv_sim)
# A sanitizer makes a seed some ten times as long, and looks at the code, not at the seeds: all of that is in the
# lives of whole clusters, some of which it sees.
if(DKV_SANITIZE)
  target_compile_definitions(failover_sim_test PRIVATE DKV_SIM_SEEDS=12)
else()
  target_compile_definitions(failover_sim_test PRIVATE DKV_SIM_SEEDS=400)
  dkv_test(pacing_sim_test LABEL sim TIMEOUT 600 SOURCES pacing_test.cpp USES dkv_sim)
  dkv_test(register_sim_test LABEL sim TIMEOUT 600 SOURCES register_test.cpp USES dkv_sim)
  target_compile_definitions(pacing_sim_test PRIVATE DKV_SIM_SEEDS=100)
  target_compile_definitions(register_sim_test PRIVATE DKV_SIM_SEEDS=150)
endif()
dkv_program(distrikv-sim SOURCES main.cpp USES dkv_sim CLI11::CLI11)
