dkv_library(dkv_topology
  SOURCES placement.cpp endpoint.cpp inner.cpp lineage.cpp identity.cpp check.cpp codec.cpp toml.cpp generate.cpp change.cpp
          access/credentials.cpp resolver.cpp zones.cpp access/pem.cpp
          access/tls.cpp
  COMPILED_WITH dkv_messages atomic_batch.cpp last_moves.cpp topology.cpp access/access_control.cpp access/keys.cpp
    access/token_expiry.cpp
  LINKS dkv_messages
  USES PkgConfig::xxhash PkgConfig::tomlplusplus PkgConfig::zmq PkgConfig::openssl nlohmann_json::nlohmann_json)
dkv_cold(dkv_topology -Og)

if(DKV_PROGRAMS)
  dkv_join(dkv_topology)
  dkv_library(dkv_planners
    SOURCES plan/cancel_fills.cpp plan/capacity.cpp plan/choose_keeper.cpp plan/choose_place.cpp plan/copy_edits.cpp plan/plan.cpp plan/shard_plan.cpp
            plan/full_copies.cpp plan/heal_plan.cpp plan/stand_in_plan.cpp plan/heal_commands.cpp plan/user_plan.cpp plan/quota_plan.cpp raise.cpp
    LINKS dkv_topology)
endif()
