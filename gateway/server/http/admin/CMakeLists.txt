# /v1/openapi.json, as a text of the program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ../openapi.json)
file(READ ../openapi.json openapi)
string(CONFIGURE "${openapi}" DKV_OPENAPI @ONLY)
configure_file(openapi.cpp.in openapi.cpp @ONLY)

# The handlers that mostly wait for other nodes, also those of other folders. They are optimized less than dkv_http.
dkv_library(dkv_http_admin
  SOURCES handlers.cpp layout.cpp leases.cpp node_channel.cpp quotas.cpp users.cpp dashboard.cpp ${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp
    ../files/file_lock.cpp
    ../queues/dead_jobs.cpp ../queues/job_by_id.cpp ../queues/job_finder.cpp ../queues/job_list.cpp ../queues/queue_handlers.cpp
    ../queues/queue_list.cpp ../queues/queue_metrics.cpp
  USES dkv_http dkv_admin dkv_planners dkv_coordinator dkv_ui dkv_text PkgConfig::fmt PkgConfig::openssl nlohmann_json::nlohmann_json)
