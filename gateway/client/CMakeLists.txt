dkv_library(dkv_client
  SOURCES transport.cpp # first: see the includes of http_connection.cpp
          awaiting.cpp batch.cpp batch_table.cpp client.cpp cluster.cpp credentials_source.cpp dialer.cpp dispatcher.cpp first_contact.cpp flight_table.cpp
          guard_queue.cpp http_connection.cpp http_reply.cpp http_requester.cpp pending_batches.cpp questions.cpp recovery.cpp reply_handler.cpp retry_queue.cpp
          route_table.cpp scan_round.cpp sender.cpp topology_source.cpp transaction.cpp watch.cpp watch_nodes.cpp
          lease.cpp lease_state.cpp renewer.cpp wait.cpp waiting_node.cpp
  LINKS dkv_topology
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
