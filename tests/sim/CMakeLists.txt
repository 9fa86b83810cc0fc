# Unit tests need only the simulated disk and the rule switch, and so do not wait for the simulator to compile.
add_library(dkv_sim_base STATIC world/disk.cpp world/safety_rule.cpp)
target_link_libraries(dkv_sim_base PUBLIC dkv_options dkv_actors)
dkv_cold(dkv_sim_base -O1)

add_library(dkv_sim STATIC runs/failover_cluster.cpp runs/final_checks.cpp runs/random_run.cpp scenarios/failover_scenarios.cpp faults/folder_faults.cpp scenarios/folder_scenarios.cpp checks/heal_check.cpp checks/kept_copies.cpp faults/layout_faults.cpp runs/life.cpp scenarios/move_scenarios.cpp mutations.cpp mutation_search.cpp
  checks/prefix_check.cpp checks/register_check.cpp runs/register_run.cpp clients/repeaters.cpp clients/replica_reads.cpp clients/scanners.cpp scenarios/scenario_steps.cpp world/sim_world.cpp clients/traffic.cpp clients/watchers.cpp scenarios/command_scenarios.cpp clients/backups.cpp scenarios/backup_scenarios.cpp checks/write_copies.cpp scenarios/slow_read_scenarios.cpp scenarios/outcome_scenarios.cpp
  runs/presets.cpp runs/everything.cpp runs/topologies.cpp faults/history_faults.cpp checks/unique_writes.cpp checks/migrated_slots.cpp scenarios/sick_scenarios.cpp scenarios/link_scenarios.cpp clients/steady_writer.cpp scenarios/full_disk_scenarios.cpp
  faults/damage_faults.cpp scenarios/damage_scenarios.cpp checks/repair_check.cpp world/sim_repairs.cpp clients/transaction_client.cpp scenarios/transaction_scenarios.cpp clients/transactors.cpp
  scenarios/read_error_scenarios.cpp world/sim_disk_faults.cpp world/sim_probes.cpp world/sim_layout.cpp
  clients/lease_client.cpp checks/lease_history.cpp scenarios/lease_scenarios.cpp clients/lease_users.cpp world/volumes.cpp scenarios/volume_scenarios.cpp scenarios/history_scenarios.cpp
  clients/quota_users.cpp scenarios/quota_scenarios.cpp checks/eviction_model.cpp checks/leftovers.cpp checks/liveness_check.cpp scenarios/heal_scenarios.cpp scenarios/stop_scenarios.cpp scenarios/watch_scenarios.cpp
  scenarios/lost_migration_scenarios.cpp scenarios/unattended_scenarios.cpp scenarios/upgrade_scenarios.cpp world/sim_upgrade.cpp)
target_link_libraries(dkv_sim PUBLIC dkv_sim_base dkv_backup dkv_linearizability)
dkv_cold(dkv_sim -O1)

dkv_test(failover_sim_test OPTIMIZED LABEL sim TIMEOUT 600 SOURCES failover_test.cpp failover_seeds_test.cpp folder_seeds_test.cpp layout_seeds_test.cpp watch_seeds_test.cpp repeat_seeds_test.cpp backup_seeds_test.cpp damage_seeds_test.cpp full_disk_seeds_test.cpp transaction_seeds_test.cpp lease_seeds_test.cpp sick_seeds_test.cpp quota_seeds_test.cpp heal_seeds_test.cpp everything_seeds_test.cpp USES dkv_sim)
# A sanitizer makes a seed some ten times as long, and looks at the code, not at the seeds: all of that is in the
# lives of whole clusters, some of which it sees.
if(DKV_SANITIZE)
  target_compile_definitions(failover_sim_test PRIVATE DKV_SIM_SEEDS=12)
else()
  target_compile_definitions(failover_sim_test PRIVATE DKV_SIM_SEEDS=400)
  dkv_test(pacing_sim_test LABEL sim TIMEOUT 600 SOURCES pacing_test.cpp commit_pacing_test.cpp USES dkv_sim)
  dkv_test(register_sim_test LABEL sim TIMEOUT 600 SOURCES register_test.cpp USES dkv_sim)
  target_compile_definitions(pacing_sim_test PRIVATE DKV_SIM_SEEDS=100)
  target_compile_definitions(register_sim_test PRIVATE DKV_SIM_SEEDS=150)
endif()
dkv_program(distrikv-sim SOURCES main.cpp USES dkv_sim CLI11::CLI11)
dkv_cold(distrikv-sim -O1)
