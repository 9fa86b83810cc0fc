dkv_program(http_floor SOURCES http_floor.cpp USES PkgConfig::httplib)
# The inline thread pool of newer cpp-httplib calls OpenSSL, which its pkg-config file lists only as private.
if("crypto" IN_LIST httplib_STATIC_LIBRARIES)
  target_link_libraries(http_floor PRIVATE crypto)
endif()
dkv_program(backup_day SOURCES backup_day.cpp USES dkv_backup_folder)
target_link_options(backup_day PRIVATE LINKER:--defsym=fsync=skip_sync,--defsym=fdatasync=skip_sync)
dkv_program(distrikv-operations SOURCES operations.cpp USES dkv_actors CLI11::CLI11 HOT ${DKV_HOT_ACTORS})
dkv_program(distrikv-calls SOURCES applications/calls.cpp USES dkv_client)
dkv_program(distrikv-load
  SOURCES load.cpp http_load.cpp zmq_load.cpp raw_http.cpp tls.cpp
  USES dkv_client PkgConfig::openssl nlohmann_json::nlohmann_json CLI11::CLI11)
dkv_program(distrikv-bench
  SOURCES engine/main.cpp engine/load.cpp engine/trickle.cpp engine/outcome.cpp engine/append_floor.cpp engine/round_trip.cpp
          engine/etcd.cpp engine/drive.cpp engine/grpc_connection.cpp engine/redis.cpp engine/stream.cpp engine/transfers.cpp
          engine/coordination.cpp engine/cluster_participant.cpp engine/etcd_participant.cpp
          engine/http.cpp engine/poller.cpp raw_http.cpp tls.cpp
  USES dkv_client dkv_runtime PkgConfig::zmq PkgConfig::openssl nlohmann_json::nlohmann_json CLI11::CLI11)
