dkv_library(dkv_backup_folder
  SOURCES layout.cpp block_file.cpp base_file.cpp manifest.cpp cleanup.cpp folder_reader.cpp folder_check.cpp folder_writer.cpp
          idle_compressor.cpp needed_files.cpp point_times.cpp point_files.cpp change_reader.cpp
  COMPILED_WITH dkv_emergencies admin_tokens.cpp copy_check.cpp
  LINKS dkv_topology
  USES dkv_runtime PkgConfig::xxhash PkgConfig::zstd)
