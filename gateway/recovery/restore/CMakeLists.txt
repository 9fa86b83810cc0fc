dkv_library(dkv_restore
  SOURCES gated_chain.cpp lmdb_scratch.cpp record_stream.cpp scratch_record.cpp sorted_runs.cpp space_forecast.cpp
  COMPILED_WITH dkv_emergencies restore_marker.cpp
  LINKS dkv_backup dkv_backup_folder
  USES dkv_store nlohmann_json::nlohmann_json PkgConfig::lmdb)
