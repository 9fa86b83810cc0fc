if(TARGET PkgConfig::uring)
  set(uring PkgConfig::uring)
endif()

# /v1/openapi.json, as a text of the program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi.json)
file(READ openapi.json openapi)
string(CONFIGURE "${openapi}" DKV_OPENAPI @ONLY)
configure_file(admin/openapi.cpp.in openapi.cpp @ONLY)

dkv_library(dkv_http
  SOURCES api.cpp routes.cpp
    access/authenticator.cpp access/watch_cookie.cpp
    files/byte_range.cpp files/file_api.cpp files/file_read.cpp files/terraform.cpp files/terraform_classifier.cpp
    kv/batch_request.cpp kv/handlers.cpp kv/initial_scan.cpp kv/json_check.cpp kv/key_api.cpp kv/key_request.cpp kv/prefix_listing.cpp kv/scan.cpp
    kv/range_delete.cpp kv/shard_names.cpp kv/waiting.cpp kv/watch.cpp
    limits/body_space.cpp limits/gate.cpp limits/room_queue.cpp limits/spool.cpp limits/spool_folder.cpp
    protocol/answer.cpp protocol/checksums.cpp protocol/chunked_body.cpp protocol/conditions.cpp protocol/head.cpp protocol/headers.cpp
    protocol/pages.cpp protocol/target.cpp protocol/websocket.cpp
    queues/job_api.cpp queues/job_item.cpp queues/job_moves.cpp queues/job_search.cpp queues/job_steps.cpp queues/queue_request.cpp
    server/answer_writer.cpp server/call_queue.cpp server/compression.cpp server/connection.cpp server/connection_table.cpp server/event_loop.cpp
    server/call_stream/call_reader.cpp server/call_stream/call_stream.cpp server/call_stream/call_streams.cpp server/call_stream/lanes.cpp
    server/call_stream/reply_writer.cpp server/call_stream/stream_call.cpp server/call_stream/unfinished_messages.cpp
    server/exchange.cpp server/httplib_server.cpp server/input_buffer.cpp server/listener.cpp server/mailbox.cpp server/peer.cpp
    kv/prefix_waits.cpp server/pressure.cpp queues/queue_takes.cpp server/request_reader.cpp server/responder.cpp server/scan_threads.cpp
    server/server.cpp server/slow_requests.cpp
    server/socket_batch.cpp kv/stream_output.cpp kv/streams.cpp server/tls_context.cpp server/transport.cpp server/upload.cpp kv/waits.cpp server/workers.cpp
  COMPILED_WITH dkv_node_server # the handlers that mostly wait for other nodes
    admin/dashboard.cpp admin/handlers.cpp admin/layout.cpp admin/leases.cpp admin/node_channel.cpp admin/quotas.cpp admin/users.cpp
    files/file_lock.cpp queues/dead_jobs.cpp queues/job_by_id.cpp queues/job_finder.cpp queues/job_list.cpp queues/queue_handlers.cpp
    queues/queue_list.cpp queues/queue_metrics.cpp ${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp
  LINKS dkv_json dkv_queue dkv_messages dkv_topology dkv_runtime
  USES dkv_admin dkv_planners dkv_coordinator dkv_ui dkv_text PkgConfig::fmt PkgConfig::httplib PkgConfig::openssl PkgConfig::simdjson nlohmann_json::nlohmann_json ${uring})
