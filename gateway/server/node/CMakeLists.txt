dkv_library(dkv_node
  SOURCES bootstrap/addresses.cpp bootstrap/discovery.cpp bootstrap/first_topology.cpp bootstrap/foreign_nodes.cpp layout.cpp memory/machine_memory.cpp metrics.cpp node.cpp security.cpp shard_storage.cpp repair/unreadable_page.cpp bootstrap/old_node_guard.cpp bootstrap/one_node_store.cpp bootstrap/new_hosts.cpp bootstrap/zone_announcer.cpp memory/memory_shares.cpp memory/memory_budget.cpp
          bootstrap/exposure.cpp bootstrap/founding.cpp bootstrap/initial_hosts.cpp bootstrap/own_host.cpp bootstrap/waiting_ports.cpp repair/repair_history.cpp repair/repairs.cpp
          topology_review.cpp copy_placement.cpp http_options.cpp probes/disk_prober.cpp probes/link_prober.cpp
          repair/disk_recovery.cpp
          bootstrap/forgotten_node.cpp bootstrap/new_clients.cpp bootstrap/own_addresses.cpp bootstrap/registered_host.cpp set_aside_folder.cpp former_copies.cpp log_writer.cpp
          memory/cgroups.cpp threads/machine_cores.cpp threads/thread_advisor.cpp threads/thread_count.cpp memory/budget_monitor.cpp
          conditions/condition_log.cpp conditions/own_conditions.cpp conditions/split_watch.cpp
  LINKS dkv_diagnosis dkv_folder dkv_topology dkv_runtime dkv_clock
  USES dkv_actors dkv_client dkv_coordinator dkv_http dkv_text nlohmann_json::nlohmann_json PkgConfig::fmt PkgConfig::xxhash)

dkv_library(dkv_daemon
  SOURCES daemon.cpp logging.cpp options.cpp settings.cpp
  USES dkv_node dkv_text CLI11::CLI11 nlohmann_json::nlohmann_json PkgConfig::spdlog PkgConfig::tomlplusplus)
dkv_program(distrikvd SOURCES main.cpp memory/large_blocks.cpp USES dkv_daemon
  HOT ${DKV_HOT_ACTORS} dkv_client dkv_request_path dkv_formats)
install(TARGETS distrikvd)
