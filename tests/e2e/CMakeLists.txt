# Tests with real processes. They need the programs, which they run from the build folder.
find_package(nlohmann_json REQUIRED)

add_library(dkv_e2e STATIC cluster.cpp http_client.cpp namespaces.cpp process.cpp shard_test.cpp)
target_link_libraries(dkv_e2e PUBLIC dkv_test_paths nlohmann_json::nlohmann_json GTest::gtest)
dkv_plain(dkv_e2e)

add_library(dkv_recording_client STATIC load.cpp recording_client.cpp)
target_link_libraries(dkv_recording_client PUBLIC dkv_client dkv_e2e dkv_linearizability)
dkv_plain(dkv_recording_client)

# One program: they all include the same, which is parsed once for many of them.
dkv_test(e2e_test LABEL e2e TIMEOUT 400
  SOURCES clock_test.cpp conformance_test.cpp once_test.cpp four_city_test.cpp replication_test.cpp follow_test.cpp snapshot_test.cpp
          volatile_shard_test.cpp watch_test.cpp durability_test.cpp linearizability_test.cpp operator_test.cpp faults_test.cpp
          full_disk_test.cpp folders_test.cpp start_test.cpp hostile_network_test.cpp command_line_test.cpp python_client_test.cpp
          scripts_test.cpp shard_scripts_test.cpp install_test.cpp namespaces_test.cpp partition_test.cpp slow_links_test.cpp planned_stop_test.cpp addresses_test.cpp released_test.cpp rebalance_test.cpp content_type_test.cpp
  USES dkv_e2e dkv_recording_client dkv_client PkgConfig::zmq)

# The C++ client behind lines of JSON, for tests/conformance.
dkv_program(conformance_driver SOURCES ../conformance/driver.cpp USES dkv_client dkv_json nlohmann_json::nlohmann_json)
target_compile_options(conformance_driver PRIVATE ${plain_options})
add_dependencies(e2e_test distrikvd distrikv distrikv-load conformance_driver)

dkv_test(bench_test LABEL bench TIMEOUT 400 SOURCES bench_test.cpp race_test.cpp USES dkv_e2e)
add_dependencies(bench_test distrikvd distrikv distrikv-load distrikv-bench distrikv-operations distrikv-calls http_floor backup_day)
