dkv_library(dkv_recover
  SOURCES loss_account.cpp lost_writes.cpp named_nodes.cpp next_steps.cpp primary_choice.cpp recovery_plan.cpp
    replacement_plan.cpp surviving_history.cpp
  LINKS dkv_diagnosis dkv_restore
  USES dkv_actors dkv_planners)
