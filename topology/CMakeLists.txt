dkv_library(dkv_topology
  SOURCES atomic_batch.cpp topology.cpp placement.cpp endpoint.cpp inner.cpp lineage.cpp check.cpp codec.cpp toml.cpp generate.cpp change.cpp plan.cpp shard_plan.cpp
  LINKS dkv_messages
  USES PkgConfig::xxhash PkgConfig::tomlplusplus)
