dkv_library(dkv_migration
  SOURCES migration_destination.cpp migration_source.cpp migrator.cpp slot_cleaner.cpp
  LINKS dkv_execution
  USES dkv_runtime PkgConfig::xxhash)
