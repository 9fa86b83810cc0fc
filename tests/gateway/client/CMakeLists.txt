dkv_program(client_example SOURCES ${PROJECT_SOURCE_DIR}/gateway/client/example.cpp USES dkv_client)
dkv_test(test_client LABEL unit
  SOURCES batch_table_test.cpp client_test.cpp client_scan_test.cpp client_framing_test.cpp cluster_change_test.cpp remove_all_test.cpp client_failure_test.cpp client_retry_test.cpp client_failover_test.cpp impatience_test.cpp once_test.cpp login_test.cpp transaction_test.cpp lease_test.cpp example_test.cpp http_reply_test.cpp transfer_test.cpp fake_node.cpp
  USES dkv_client dkv_slow_link dkv_test_paths PkgConfig::zmq)
add_dependencies(test_client client_example)
