# /v1/openapi.json, as a text of the program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi.json)
file(READ openapi.json openapi)
string(CONFIGURE "${openapi}" DKV_OPENAPI @ONLY)
configure_file(admin/openapi.cpp.in openapi.cpp @ONLY)

dkv_library(dkv_http
  SOURCES api.cpp routes.cpp
    access/authenticator.cpp access/watch_cookie.cpp
    files/byte_range.cpp files/file_api.cpp files/file_lock.cpp files/file_read.cpp files/terraform.cpp files/terraform_classifier.cpp
    admin/handlers.cpp admin/layout.cpp admin/leases.cpp admin/quotas.cpp admin/users.cpp
    kv/batch_request.cpp kv/conditions.cpp kv/handlers.cpp kv/initial_scan.cpp kv/json_check.cpp kv/key_api.cpp kv/key_request.cpp kv/prefix_listing.cpp kv/scan.cpp kv/shard_names.cpp kv/waiting.cpp kv/watch.cpp
    server/answer.cpp server/call_queue.cpp server/checksums.cpp server/chunked_body.cpp server/connection.cpp server/connection_table.cpp
    server/event_loop.cpp server/exchange.cpp server/head.cpp server/headers.cpp server/listener.cpp
    server/httplib_server.cpp server/mailbox.cpp server/pages.cpp server/prefix_waits.cpp server/responder.cpp server/room_queue.cpp server/server.cpp
    server/answer_writer.cpp server/body_space.cpp server/compression.cpp server/gate.cpp server/input_buffer.cpp server/peer.cpp server/pressure.cpp server/request_reader.cpp server/spool_folder.cpp
    server/slow_requests.cpp server/spool.cpp server/stream_output.cpp server/streams.cpp server/target.cpp server/tls_context.cpp server/transport.cpp server/upload.cpp server/waits.cpp server/workers.cpp
    ${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp admin/dashboard.cpp
  LINKS dkv_json dkv_messages dkv_topology dkv_runtime
  USES dkv_coordinator dkv_ui dkv_text PkgConfig::httplib PkgConfig::openssl PkgConfig::simdjson nlohmann_json::nlohmann_json)
