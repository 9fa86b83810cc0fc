dkv_test(gateway_http_test
  LABEL unit
  SOURCES target_test.cpp head_test.cpp chunked_body_test.cpp connection_test.cpp answer_test.cpp api_batch_test.cpp api_body_test.cpp api_forwarding_test.cpp api_node_test.cpp api_test.cpp event_loop_test.cpp hostile_test.cpp json_check_test.cpp layout_test.cpp lease_test.cpp openapi_test.cpp pages_test.cpp routing_test.cpp server_test.cpp watch_test.cpp access_test.cpp tls_test.cpp fake_backend.cpp raw_client.cpp secure_fixture.cpp
    busy_poll_test.cpp batch_json_test.cpp byte_range_test.cpp call_stream_test.cpp compression_test.cpp files_test.cpp lanes_test.cpp loops_test.cpp room_queue_test.cpp room_test.cpp socket_batch_test.cpp usage_test.cpp wait_test.cpp
  USES dkv_http dkv_topology dkv_messages nlohmann_json::nlohmann_json PkgConfig::openssl)

# Again with three event loops, except for the tests that expect requests on different connections to keep their order.
add_test(NAME gateway_http_test-three-loops COMMAND gateway_http_test
  "--gtest_filter=Server.*:EventLoop.*:*Room.*:*HttpWait.*:WatchedPrefix.*:Tls.*-*LongestIdle*:*SendersTakeTurns:*WaitsIsDropped*:*RefusedOnlyWhen*:*NewestWaitingPut*")
set_tests_properties(gateway_http_test-three-loops PROPERTIES LABELS unit TIMEOUT 900 ENVIRONMENT DKV_HTTP_LOOPS=3)

add_test(NAME gateway_http_test-no-io-uring COMMAND gateway_http_test)
set_tests_properties(gateway_http_test-no-io-uring PROPERTIES LABELS unit TIMEOUT 900 ENVIRONMENT DKV_HTTP_NO_IO_URING=1)
