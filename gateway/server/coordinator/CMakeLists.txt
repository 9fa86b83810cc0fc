dkv_library(dkv_coordinator
  SOURCES authorized_backend.cpp client_pool.cpp coordinator.cpp forwarding.cpp request_loop.cpp router_link.cpp shard_outages.cpp
  LINKS dkv_client dkv_runtime)
