dkv_library(dkv_json
  SOURCES batch.cpp batch_jobs.cpp json.cpp json_fields.cpp json_writer.cpp leases.cpp prefix_usage.cpp scan_page.cpp
  LINKS dkv_messages dkv_queue dkv_topology
  USES dkv_text PkgConfig::simdjson nlohmann_json::nlohmann_json)
