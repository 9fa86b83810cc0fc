dkv_library(dkv_backup_source
  SOURCES backup_source.cpp
  COMPILED_WITH dkv_node_actors cutter_actor.cpp
  LINKS dkv_execution
  USES dkv_snapshot dkv_runtime)
