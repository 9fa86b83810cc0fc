dkv_library(dkv_coordinator
  SOURCES client_pool.cpp forwarder.cpp
  LINKS dkv_client dkv_runtime)
