dkv_library(dkv_node
  SOURCES addresses.cpp clock_files.cpp data_folder.cpp discovery.cpp first_topology.cpp foreign_nodes.cpp layout.cpp machine_memory.cpp metrics.cpp node.cpp saved_state.cpp security.cpp shard_storage.cpp small_file.cpp unreadable_page.cpp one_node_store.cpp new_hosts.cpp zone_announcer.cpp memory_shares.cpp memory_budget.cpp
          folder_files.cpp history_files.cpp initial_hosts.cpp own_host.cpp waiting_ports.cpp known_identity.cpp protected_file.cpp repair_history.cpp repairs.cpp
          ballast.cpp
          disk_recovery.cpp unreadable_files.cpp
          registered_host.cpp set_aside_folder.cpp
  LINKS dkv_topology dkv_runtime dkv_clock
  USES dkv_actors dkv_client dkv_coordinator dkv_diagnosis dkv_http dkv_utf8 nlohmann_json::nlohmann_json PkgConfig::xxhash)

add_library(dkv_node_main STATIC main.cpp logging.cpp options.cpp settings.cpp)
target_link_libraries(dkv_node_main PRIVATE dkv_options
  dkv_node dkv_utf8 CLI11::CLI11 nlohmann_json::nlohmann_json PkgConfig::spdlog PkgConfig::tomlplusplus)
dkv_cold(dkv_node_main -Og)
# main() is in a library, because a program's own sources are linked before the HOT libraries.
file(CONFIGURE OUTPUT empty.cpp CONTENT "")
dkv_program(distrikvd SOURCES ${CMAKE_CURRENT_BINARY_DIR}/empty.cpp USES dkv_node_main
  HOT dkv_messages dkv_topology dkv_runtime dkv_store dkv_shard_parts dkv_shard_roles dkv_node_actors dkv_client dkv_coordinator dkv_http)
install(TARGETS distrikvd)
