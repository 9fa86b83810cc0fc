dkv_test(member_test LABEL unit SOURCES copy_survey_test.cpp member_actor_test.cpp member_failover_test.cpp node_verdicts_test.cpp sick_policy_test.cpp USES dkv_member dkv_runtime)
