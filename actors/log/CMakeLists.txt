dkv_library(dkv_log
  SOURCES log.cpp log_files.cpp log_lookup.cpp log_replay.cpp segment_chain.cpp
          epoch_history.cpp log_actor.cpp log_segment.cpp
  COMPILED_WITH dkv_node_actors log_damage.cpp log_seal.cpp log_verify.cpp set_aside_file.cpp
  LINKS dkv_messages
  USES dkv_runtime PkgConfig::xxhash)
