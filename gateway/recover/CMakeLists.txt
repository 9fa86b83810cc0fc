dkv_library(dkv_recover
  SOURCES named_nodes.cpp next_steps.cpp primary_choice.cpp recovery_plan.cpp replacement_plan.cpp
  LINKS dkv_diagnosis
  USES dkv_planners)
dkv_cold(dkv_recover -Og)
