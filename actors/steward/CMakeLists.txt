dkv_library(dkv_steward SOURCES copy_check.cpp steward_actor.cpp LINKS dkv_messages dkv_topology dkv_runtime dkv_keeper)
