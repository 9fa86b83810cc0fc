dkv_library(dkv_keeper
  SOURCES keeper_file.cpp keeper_actor.cpp quorum.cpp round.cpp poll.cpp pending_changes.cpp register_actor.cpp
          register_proposer.cpp register_learner.cpp register_rebuilder.cpp keeper_contacts.cpp answer_times.cpp
          address_update.cpp
  LINKS dkv_messages dkv_topology dkv_runtime
  USES PkgConfig::xxhash)
