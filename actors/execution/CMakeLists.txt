dkv_library(dkv_execution
  SOURCES executor.cpp expiry_sweeper.cpp idempotent_write.cpp operations.cpp plan.cpp prefix_read.cpp
          inherited_outcomes.cpp lease_operations.cpp outcome_space.cpp working_set.cpp write_batch.cpp
  LINKS dkv_store
  USES dkv_runtime PkgConfig::xxhash)
