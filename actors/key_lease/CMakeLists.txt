dkv_library(dkv_key_lease
  SOURCES key_leases.cpp lease_grace.cpp
  COMPILED_WITH dkv_node_actors lease_queries.cpp
  LINKS dkv_execution dkv_transaction
  USES dkv_runtime)
