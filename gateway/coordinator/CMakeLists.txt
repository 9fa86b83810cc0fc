dkv_library(dkv_coordinator
  SOURCES authorized_backend.cpp client_pool.cpp coordinator.cpp forwarder.cpp multi_key.cpp
  LINKS dkv_client dkv_runtime)
