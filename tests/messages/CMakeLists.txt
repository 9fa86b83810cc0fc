dkv_test(test_messages LABEL unit
  SOURCES authorizer_test.cpp base64_test.cpp scan_test.cpp lease_test.cpp operation_test.cpp rpc_test.cpp frame_test.cpp peer_test.cpp unpack_test.cpp
          session_test.cpp once_test.cpp content_type_test.cpp reserved_test.cpp epoch_list_test.cpp value_buffers_test.cpp vectors_test.cpp slow_test.cpp vector_json.cpp watch_test.cpp top_test.cpp quota_test.cpp release_number_test.cpp try_test.cpp list_text_test.cpp stream_test.cpp
  USES dkv_messages dkv_test_paths nlohmann_json::nlohmann_json rapidcheck)
