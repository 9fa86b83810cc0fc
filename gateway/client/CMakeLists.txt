dkv_library(dkv_client
  SOURCES connections/transport.cpp # first: see the includes of watches/http_connection.cpp
          connections/awaiting.cpp requests/batch.cpp requests/batch_table.cpp client.cpp routing/cluster.cpp connections/credentials_source.cpp connections/dialer.cpp requests/dispatcher.cpp routing/first_contact.cpp requests/flight_table.cpp
          requests/guard_queue.cpp watches/http_connection.cpp watches/http_reply.cpp watches/http_requester.cpp requests/pending_batches.cpp requests/questions.cpp requests/recovery.cpp requests/reply_handler.cpp requests/retry_queue.cpp
          routing/route_table.cpp requests/scan_round.cpp routing/seed_survey.cpp requests/sender.cpp routing/topology_source.cpp transaction.cpp watch.cpp watches/watch_nodes.cpp
          lease.cpp leases/lease_state.cpp leases/renewer.cpp wait.cpp watches/waiting_node.cpp
  LINKS dkv_messages dkv_topology
  USES PkgConfig::zmq PkgConfig::openssl nlohmann_json::nlohmann_json)
add_library(distrikv::client ALIAS dkv_client)
# Users link these into shared libraries too. Without the option, that would prevent inlining.
foreach(library dkv_client dkv_topology dkv_messages)
  set_target_properties(${library} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  target_compile_options(${library} PRIVATE -fno-semantic-interposition)
endforeach()

# A project that has taken this one in installs its own things.
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
# find_package(distrikv) gives distrikv::client. The headers keep their paths, below a folder of ours.
install(TARGETS dkv_client dkv_topology dkv_messages ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
foreach(header gateway/client/client.hpp gateway/client/lease.hpp gateway/client/options.hpp gateway/client/transaction.hpp gateway/client/watch.hpp
    messages/ids.hpp messages/lease.hpp messages/limits.hpp messages/once.hpp messages/operation.hpp messages/reserved/keys.hpp messages/result.hpp
    messages/condition.hpp messages/heal_status.hpp messages/node_health.hpp messages/quota.hpp messages/rpc.hpp messages/scan.hpp messages/session.hpp messages/status.hpp messages/user.hpp topology/slot_map.hpp topology/topology.hpp)
  cmake_path(GET header PARENT_PATH folder)
  install(FILES ${PROJECT_SOURCE_DIR}/${header} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/distrikv/${folder})
endforeach()
include(CMakePackageConfigHelpers)
configure_package_config_file(distrikvConfig.cmake.in distrikvConfig.cmake
  INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/distrikv PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
# A release keeps the API of the earlier ones, so it satisfies a request for any of them.
write_basic_package_version_file(distrikvConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/distrikvConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/distrikvConfigVersion.cmake
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/distrikv)
