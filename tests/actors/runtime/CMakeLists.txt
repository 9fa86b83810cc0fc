add_library(dkv_slow_link STATIC slow_link.cpp)
target_link_libraries(dkv_slow_link PUBLIC dkv_messages)
add_library(dkv_world_kit STATIC world_kit.cpp)
target_link_libraries(dkv_world_kit PUBLIC dkv_runtime PkgConfig::zmq GTest::gtest)
dkv_plain(dkv_world_kit)

dkv_test(runtime_test LABEL runtime
  SOURCES zmq_world_test.cpp changing_world_test.cpp local_door_test.cpp rpc_door_test.cpp inbox_test.cpp greeting_test.cpp pieces_test.cpp peer_port_test.cpp event_port_test.cpp posix_disk_test.cpp memory_disk_test.cpp time_slice_test.cpp watch_port_test.cpp traffic_sampler_test.cpp
          secure_rpc_test.cpp secure_nodes_test.cpp secure_watch_test.cpp resolver_test.cpp peer_admission_test.cpp slow_log_test.cpp
          ../flow/fair_queue_test.cpp ../flow/revocable_budget_test.cpp call_scheduler_test.cpp request_threads_test.cpp frame_pieces_test.cpp
  USES dkv_world_kit dkv_slow_link)
