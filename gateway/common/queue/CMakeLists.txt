dkv_library(dkv_queue
  SOURCES job_names.cpp job_requests.cpp job_scan.cpp job_window.cpp last_error.cpp take_batch.cpp taker_group.cpp
  LINKS dkv_messages dkv_runtime
  USES dkv_text dkv_topology)
