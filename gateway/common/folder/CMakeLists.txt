dkv_library(dkv_folder
  SOURCES backup_time_files.cpp ballast.cpp clock_files.cpp copy_markers.cpp data_folder.cpp delete_copy.cpp
          folder_files.cpp founding_mark.cpp history_files.cpp known_identity.cpp protected_file.cpp saved_state.cpp small_file.cpp unreadable_files.cpp
  LINKS dkv_topology dkv_runtime dkv_clock
  USES dkv_actors nlohmann_json::nlohmann_json PkgConfig::xxhash)
