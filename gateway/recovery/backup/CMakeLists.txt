dkv_library(dkv_backup
  SOURCES chain_reader.cpp copier.cpp delete_burst.cpp history_guard.cpp record_map.cpp replay.cpp stub_filler.cpp
  LINKS dkv_topology dkv_messages)
add_subdirectory(folder)
