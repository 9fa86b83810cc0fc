dkv_library(dkv_transaction
  SOURCES decisions.cpp driver.cpp intents.cpp lock_table.cpp participant.cpp shard_probes.cpp transaction_context.cpp transactions.cpp
  LINKS dkv_admission dkv_execution
  USES dkv_runtime)
