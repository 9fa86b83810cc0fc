dkv_library(dkv_json
  SOURCES batch.cpp batch_jobs.cpp json.cpp json_fields.cpp json_writer.cpp prefix_usage.cpp scan_page.cpp
  COMPILED_WITH dkv_node_parts cluster_json.cpp leases.cpp
  LINKS dkv_messages dkv_queue dkv_topology
  USES dkv_text PkgConfig::simdjson nlohmann_json::nlohmann_json)
