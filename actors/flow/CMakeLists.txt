# They are compiled with the runtime, which saves a compiler run.
target_sources(dkv_runtime PRIVATE budget.cpp memory_plan.cpp revocable_budget.cpp sender.cpp)
