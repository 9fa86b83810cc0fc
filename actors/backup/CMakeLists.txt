dkv_library(dkv_backup_source SOURCES backup_source.cpp cutter_actor.cpp LINKS dkv_execution USES dkv_snapshot dkv_runtime)
