dkv_library(dkv_steward SOURCES copy_check.cpp heal_observer.cpp healer.cpp steward_actor.cpp
  LINKS dkv_messages dkv_planners dkv_runtime dkv_keeper dkv_member)
